package random

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// beginning is what a worker of an app that may run only once has noted of its start.
type beginning struct {
	beside  bool // another one ran
	at      time.Time
	node    string
	pid     int
	version string
}

// notes returns what is wrong with the beginnings of workers that may run only once.
func (w *world) notes() error {
	for _, f := range features() {
		if !f.once {
			continue
		}
		all, err := w.begun(f.name)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(all, func(b beginning) bool { return b.beside }); i >= 0 {
			return fmt.Errorf("two workers of %s at once: %+v", f.name, all[max(i-3, 0):i+1])
		}
		if f.every > 0 && slices.Contains(w.now.serving(), f.name) {
			if err := errors.Join(late(f, all), w.repeated(f, all)); err != nil {
				return err
			}
		}
	}
	return nil
}

// begun reads the notes of an app.
func (w *world) begun(app string) ([]beginning, error) {
	file, err := os.Open(filepath.Join(w.dir, app+".notes"))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var out []beginning
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var b beginning
		var how string
		var ms int64
		if _, err := fmt.Sscan(lines.Text(), &how, &ms, &b.node, &b.pid, &b.version); err != nil {
			return nil, fmt.Errorf("%s: %q: %w", app, lines.Text(), err)
		}
		b.beside, b.at = how == "beside", time.UnixMilli(ms)
		out = append(out, b)
	}
	return out, nil
}

// late returns a job that was not started when its time had come.
func late(f feature, all []beginning) error {
	if late := time.Since(all[len(all)-1].at) - f.every; late > drain {
		return fmt.Errorf("%s is started every %v, and %v late", f.name, f.every, late)
	}
	return nil
}

// repeated returns a job that ran twice for one time of its clock, though nothing had cut it off, changed it or moved it.
func (w *world) repeated(f feature, all []beginning) error {
	for i := 1; i < len(all); i++ {
		first, again := all[i-1].at, all[i].at
		if again.Truncate(f.every).Equal(first.Truncate(f.every)) && !slices.ContainsFunc(w.past, func(d done) bool {
			o, _ := named(d.Do)
			return d.begun.Before(again) && (d.settled.IsZero() || d.settled.After(first.Add(-f.every))) && (slices.Contains(members(d.On), f.name) || d.At == f.name || o.away)
		}) && len(w.past) > 0 && w.past[0].begun.Before(first) && !w.unconfirmed(first) {
			return fmt.Errorf("%s ran twice for one time of its clock: %+v", f.name, all[i-1:i+1])
		}
	}
	return nil
}
