package nodeipc

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"meshnode/balancer/stats"
)

// maxText bounds an app message to the worker, in bytes: bulk ahead of a descriptor would make Node take it for another's.
const maxText = 8 << 10

// ErrTooLong is returned for an app message that is too large to be sent.
var ErrTooLong = errors.New("the message to the worker is too long")

// preloadVersion is the version of the preload script. A worker that still runs an earlier one is only asked whether it is alive.
const preloadVersion = 5

// LoopWatcher is a Handler that is told for how long a worker's event loop has worked and waited in its life. Both are 0 unless exactly
// one process listens, and gives receipts. It must not block.
type LoopWatcher interface {
	NoteLoop(active, idle time.Duration)
}

// PulseWatcher is a Handler that is told of each message of a preload script, after Awaited has taken it in. It must not block.
type PulseWatcher interface{ NotePulse() }

// pulse is what is known of the worker's event loop; guarded by the channel's lock.
type pulse struct {
	preload   bool      // the preload said hello: it answers
	asks      bool      // and it takes the client's address from each request (Note.Requests), and gives receipts
	pings     int64     // sent so far; a worker is asked again only once it has answered
	asked     time.Time // when the ping was sent that is not answered yet; zero = none
	ends      bool      // and it takes "end"
	load      bool      // the preload reports its load
	beat      time.Time // when it did so last; zero = never
	loop      loop
	facts     Facts
	wantsLook bool // see Family.Look
	resting   bool // it reports only when it is pinged

	paths       int // Load.Paths of the last report
	closesPaths bool
}

// loop is how busy an event loop is.
type loop struct {
	active, idle float64 // as reported last (milliseconds)
	share        float64 // smoothed, in [0,1]
}

// loopMemory is for how long a busy moment counts in the smoothed share: after that a third of it is left.
const loopMemory = time.Second

// take takes a report in.
func (l *loop) take(active, idle float64) {
	da, di := active-l.active, idle-l.idle
	l.active, l.idle = active, idle
	if da < 0 || di < 0 || da+di <= 0 {
		return // of another process, or no time has passed
	}
	l.share = smooth(l.share, da/(da+di), time.Duration((da+di)*float64(time.Millisecond)))
}

// smooth moves a share to what it was for a while.
func smooth(share, now float64, during time.Duration) float64 {
	return share + (now-share)*-math.Expm1(-float64(during)/float64(loopMemory))
}

// QuietAfter is how long a worker that reports may say nothing before its event loop counts as blocked: three reports are missing.
const QuietAfter = 300 * time.Millisecond

// Ping asks the worker's preload for a sign of life, unless it still owes one. A worker without the preload is not asked.
func (c *Channel) Ping() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.pulse.preload || !c.pulse.asked.IsZero() {
		return nil
	}
	c.pulse.pings++
	looks := isLookDue(c.pulse.pings) || c.pulse.wantsLook
	c.pulse.wantsLook = false
	err := c.write(plain{Cmd: cmdPreload, Act: "ping", N: c.pulse.pings, Rest: c.pulse.resting, Look: looks}, -1)
	if err != nil {
		return err
	}
	c.pulse.asked = time.Now()
	return nil
}

// SetResting lets the processes of an idle app stop their timers at the next ping, or has them report regularly again. Only a ping shows
// whether the event loop of a resting process runs.
func (f *Family) SetResting(resting bool) error {
	return f.each(func(c *Channel) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.pulse.setResting(resting) {
			return c.write(plain{Cmd: cmdPreload, Act: "wake"}, -1)
		}
		return nil
	})
}

func (p *pulse) setResting(resting bool) (woken bool) {
	if resting && !p.resting && p.since() >= QuietAfter {
		return false // it is blocked, and a rest would count its silence anew
	}
	woken, p.resting = p.resting && !resting, resting && p.load
	if woken && !p.beat.IsZero() {
		p.beat = cmp.Or(p.asked, time.Now()) // no report was expected before
	}
	return woken
}

// Silent is for how long the worker has owed the answer to a ping: its event loop is blocked. It is 0 where nothing is owed, and where the
// worker has no preload that could answer.
func (c *Channel) Silent() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pulse.asked.IsZero() {
		return 0
	}
	return time.Since(c.pulse.asked)
}

// Awaited is for how long the worker's next report has been expected; 0 if none is.
func (c *Channel) Awaited() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pulse.since()
}

// since is for how long the next report has been expected; 0 where none ever came.
func (p *pulse) since() time.Duration {
	switch {
	case p.beat.IsZero(), p.resting && p.asked.IsZero():
		return 0
	case p.resting:
		return time.Since(p.asked)
	}
	return time.Since(p.beat)
}

// Busy is the share of the last second, about, that the event loop has worked, in [0,1]; one that is blocked works. ok is false where it is
// not known.
func (c *Channel) Busy() (share float64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.pulse.since(); d >= QuietAfter {
		return smooth(c.pulse.loop.share, 1, d), true
	}
	return c.pulse.loop.share, !c.pulse.beat.IsZero()
}

// reports tells whether the process has Node's own channel and a preload that reports what it accepts by itself.
func (c *Channel) reports() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pulse.load && !c.bare
}

// Preloaded reports whether the worker's preload has said that it is there.
func (c *Channel) Preloaded() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pulse.preload
}

// Preloaded reports whether those that listen can be asked for a sign of life; where none listens, all. See Channel.Preloaded.
func (f *Family) Preloaded() bool {
	return !slices.ContainsFunc(f.judged(), func(ch *Channel) bool { return !ch.Preloaded() })
}

// TakesRequests reports whether the worker's preload takes connections with the requests of many clients (Note.Requests).
func (c *Channel) TakesRequests() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pulse.asks
}

// heard takes what the preload says. A pong of a predecessor's ping is one of a worker that lives.
func (c *Channel) heard(m inbound) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m.Facts != nil {
		c.pulse.facts, c.pulse.facts.At = *m.Facts, time.Now()
	}
	isCurrent := m.Version >= preloadVersion
	switch m.Act {
	case "hello":
		c.pulse.preload = true
		c.pulse.asks, c.pulse.load, c.pulse.ends = isCurrent, isCurrent, isCurrent
	case "load":
		if m.Load != nil {
			c.pulse.preload, c.pulse.load, c.pulse.beat = true, true, time.Now()
			c.pulse.loop.take(m.Load.Active, m.Load.Idle)
			c.pulse.paths = m.Load.Paths
		}
	}
	if m.Act == "pong" || m.Act == "load" && m.N != 0 { // a resting worker's report is its pong
		c.pulse.preload, c.pulse.ends, c.pulse.asks = true, m.Ends, isCurrent
		if m.N == c.pulse.pings {
			c.pulse.asked = time.Time{}
		}
	}
}

// Send gives the app a message of its own: process.on('message') sees the JSON value raw.
func (c *Channel) Send(raw json.RawMessage) error {
	if len(raw) > maxText {
		return ErrTooLong
	}
	var b bytes.Buffer
	if err := json.Compact(&b, raw); err != nil {
		return fmt.Errorf("send a message to the worker: %w", err)
	}
	if c.bare {
		return c.send(plain{Cmd: cmdPreload, Act: "message", Body: b.Bytes()})
	}
	return c.send(json.RawMessage(b.Bytes()))
}

func (m member) CountRequests(r *stats.Requests) {
	if counter, ok := m.f.handler.(RequestCounter); ok {
		counter.CountRequests(r)
	}
}

func (m member) NotePulse() {
	if watcher, ok := m.f.handler.(PulseWatcher); ok {
		watcher.NotePulse()
	}
	if watcher, ok := m.f.handler.(LoopWatcher); ok {
		watcher.NoteLoop(m.f.readLoop())
	}
}

func (f *Family) readLoop() (active, idle time.Duration) {
	all := f.judged()
	if len(all) == 0 || slices.ContainsFunc(all, func(c *Channel) bool { return c != all[0] }) {
		return 0, 0
	}
	c := all[0]
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.pulse.asks {
		return 0, 0
	}
	return time.Duration(c.pulse.loop.active * float64(time.Millisecond)), time.Duration(c.pulse.loop.idle * float64(time.Millisecond))
}
