package logs

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Bounds of reading back.
const (
	queriesAtOnce = 4
	queryBytes    = 32 << 20 // text of one query's past
)

// Query says which lines are wanted.
type Query struct {
	Apps         []string // Apps are the wanted apps; none = all.
	Worker       string   // Worker is a slot's number; "" = all.
	Stream       string   // Stream is one of the streams; "" = what workers print.
	Lines        int      // Lines is how many of the past are wanted at most, the newest.
	Since, Until time.Time
	Around       int            // Around is how many lines of its stream come before and after each match of the past.
	Grep         *regexp.Regexp // Grep picks lines by their text; nil = all.
	Follow       bool           // Follow goes on with new lines until the context ends.
	MarksCut     bool           // MarksCut begins a past that has reached a limit with a line that has IsCut.
	// HasSecret selects the lines that Grep never picks, or a reader could guess a secret letter by letter. It may be nil.
	HasSecret func(Line) bool
	// Progress is called now and then while the past is searched; its error ends the search. It may be nil.
	Progress func(Progress) error
}

func (q Query) wants(app, worker, stream string) bool {
	return (len(q.Apps) == 0 || slices.Contains(q.Apps, app)) && (q.Worker == "" || q.Worker == worker) && q.wantsStream(stream)
}

func (q Query) picks(l Line) bool {
	if q.Grep == nil {
		return true
	}
	isMatch := q.Grep.MatchString(l.Text) || strings.Contains(l.Text, colourStart) && q.Grep.Match(appendUncoloured(nil, []byte(l.Text)))
	return isMatch && (q.HasSecret == nil || !q.HasSecret(l))
}

// Read calls emit for each line of the past in time order and, if they are wanted, for new ones as they come; between the two
// stands a line with Now, and nothing is missing or comes twice. It returns emit's error as it is, and no error when the context ends.
func (b *Book) Read(ctx context.Context, q Query, emit func(Line) error) error {
	var f *Follower
	until := int64(1<<63 - 1)
	if !q.Until.IsZero() {
		until = q.Until.UnixMicro()
	}
	if q.Follow {
		f, until = b.hub.follow(q, b.stamp)
		defer f.Close()
	}
	past, err := b.past(ctx, q, until)
	if err != nil {
		return err
	}
	for _, l := range past {
		if err := emit(l); err != nil {
			return err
		}
	}
	if f == nil {
		return nil
	}
	if err := emit(Line{Time: time.UnixMicro(until).UTC(), Now: true}); err != nil {
		return err
	}
	for {
		lines, err := f.Next(ctx)
		if err != nil {
			return nil
		}
		for _, l := range lines {
			if l.Dropped == 0 && !q.picks(l) {
				continue
			}
			if err := emit(l); err != nil {
				return err
			}
		}
	}
}

// Follow returns a follower of the lines from now on. The caller closes it.
func (b *Book) Follow(q Query) *Follower {
	f, _ := b.hub.follow(q, b.stamp)
	return f
}

// past reads the wanted lines that are stored, the newest first, and returns them in time order.
func (b *Book) past(ctx context.Context, q Query, until int64) ([]Line, error) {
	if q.Lines <= 0 {
		return nil, nil
	}
	run := newSearch(ctx, q)
	if err := run.acquirePermit(b.turns); err != nil {
		return nil, err
	}
	defer func() { <-b.turns }()
	sources, err := b.sources(q)
	defer func() {
		for _, s := range sources {
			s.close()
		}
	}()
	if err != nil {
		return nil, err
	}
	for _, s := range sources {
		run.Total += s.size()
	}
	bytes, around := 0, contextLines{}
	isFull := func() bool { return len(run.Found) >= q.Lines || bytes >= queryBytes }
	for !isFull() {
		s, err := newest(sources, run)
		if err != nil {
			return nil, fmt.Errorf("read the log: %w", err)
		}
		if s == nil || !q.Since.IsZero() && s.head.Time.Before(q.Since) {
			break
		}
		if s.head.Time.UnixMicro() <= until {
			for _, l := range around.selectLines(s, q) {
				run.Found = append(run.Found, l)
				bytes += len(l.Text) + 64
			}
		}
		s.read = false
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	if slices.Reverse(run.Found); q.Around > 0 {
		slices.SortStableFunc(run.Found, func(a, b Line) int { return a.Time.Compare(b.Time) })
	}
	if q.MarksCut && isFull() {
		return slices.Insert(run.Found, 0, Line{Time: run.Found[0].Time, IsCut: true}), nil
	}
	return run.Found, nil
}

// newest is the source with the newest line not looked at yet; nil = there is none.
func newest(sources []*source, run *search) (*source, error) {
	var best *source
	for _, s := range sources {
		if err := s.fill(run); err != nil {
			return nil, err
		}
		if !s.over && (best == nil || !s.head.Time.Before(best.head.Time)) {
			best = s
		}
	}
	return best, nil
}

// sources are the streams of the wanted apps.
func (b *Book) sources(q Query) ([]*source, error) {
	wanted := q.Apps
	if len(wanted) == 0 {
		wanted = b.listApps()
	}
	var out []*source
	for _, name := range wanted {
		if fi, err := os.Stat(b.appDir(name)); err != nil || !fi.IsDir() {
			continue // it never wrote
		}
		a := b.app(name)
		b.settle(a)
		found, err := a.sources(q)
		out = append(out, found...)
		if err != nil {
			return out, fmt.Errorf("read the log: %w", err)
		}
	}
	return out, nil
}
