package supervisor

import (
	"encoding/json"
	"time"

	"meshnode/node/config/clock"
	"meshnode/node/supervisor/keeper"
)

// round is a replacement of all workers of an app that were started before it.
type round struct {
	Since  time.Time `json:"since"`
	Reason string    `json:"reason"`
	Told   bool      `json:"told,omitempty"` // slots without a worker were told to start one
}

// byClock has the workers of every app replaced whose time has come. One that had ended by itself is started again.
func (m *minder) byClock(now time.Time) {
	shown := now.Round(0)
	setBack := shown.Before(m.clock)
	m.clock = shown
	running := m.sup.running()
	for app, spec := range running {
		text := spec.Restart.Cron
		if text == "" {
			continue
		}
		s, known := m.due[app]
		if !known || s.Text != text {
			m.due[app] = clock.New(text, now)
			m.tell()
			continue
		}
		if s.Step(now, setBack) {
			m.begin(app, "its time has come: "+text)
		}
		if before := m.due[app]; before.Next() != s.Next() {
			m.tell()
		}
		m.due[app] = s
	}
	for app := range m.due {
		if spec := running[app]; spec == nil || spec.Restart.Cron == "" {
			delete(m.due, app)
			m.tell()
		}
	}
}

// tell has the keeper told at the next look.
func (m *minder) tell() {
	m.mu.Lock()
	m.news = true
	m.mu.Unlock()
}

// begin has every worker of an app replaced that runs now, one after the other, and slots without one start one. It runs on any goroutine.
func (m *minder) begin(app, reason string) { m.beginAt(time.Now(), app, reason) }

// beginAt does the same with the workers that were started before a moment.
func (m *minder) beginAt(since time.Time, app, reason string) {
	m.mu.Lock()
	m.rounds[app] = round{Since: since, Reason: reason}
	m.news = true
	m.mu.Unlock()
}

// goRound queues the workers that a round still has to reach. It ends when all workers are younger, or could not be replaced.
func (m *minder) goRound(all []*process) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for app, r := range m.rounds {
		if !r.Told {
			r.Told = true
			m.rounds[app], m.news = r, true
			for _, sl := range m.sup.slotsOf(app) {
				sl.offer(reviveCommand{r.Reason, r.Since})
			}
		}
		over := !m.sup.busy(app) && m.turns[app].worker == ""
		for _, p := range all {
			if p.App == app && p.started.Before(r.Since) && !p.tried.After(r.Since) {
				m.enqueue(app, renewal{worker: p.ID, reason: r.Reason})
				over = false
			}
		}
		if over {
			delete(m.rounds, app)
			m.news = true
		}
	}
}

// What the minder has begun, and what comes next by the clock, outlives the node's process: a time that passes while a new one starts must not be missed, and
// one that has come must not count twice. The keeper has it, as the last look left it.

const keptMinder = "minder"

// legacy is what one minder leaves to the next.
type legacy struct {
	Due    map[string]dueTime `json:"due,omitempty"`    // by app
	Rounds map[string]round   `json:"rounds,omitempty"` // by app
}

type dueTime struct {
	Text string    `json:"text"`
	Next time.Time `json:"next"`
}

// inherit takes over from a former process. The next look goes on with it.
func (m *minder) inherit(all []keeper.Kept) {
	var l legacy
	for _, k := range all {
		if k.Name == keptMinder && json.Unmarshal(k.Meta, &l) != nil {
			l = legacy{} // another release wrote it; then all is reckoned from now on
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.left = &l
	for app, r := range l.Rounds {
		m.rounds[app] = r
	}
}

// goOn takes the times by the clock from what was inherited.
func (m *minder) goOn() {
	m.mu.Lock()
	l := m.left
	m.left = nil
	m.mu.Unlock()
	if l == nil {
		return
	}
	for app, d := range l.Due {
		if _, known := m.due[app]; !known {
			m.due[app] = clock.Resume(d.Text, d.Next)
		}
	}
}

// leave tells the keeper what has changed.
func (m *minder) leave() {
	m.mu.Lock()
	if !m.news {
		m.mu.Unlock()
		return
	}
	m.news = false
	l := legacy{Due: make(map[string]dueTime, len(m.due)), Rounds: m.rounds}
	for app, s := range m.due {
		l.Due[app] = dueTime{s.Text, s.Next()}
	}
	raw, err := json.Marshal(l)
	m.mu.Unlock()
	if err == nil {
		err = m.sup.o.Keeper.Hold(keptMinder, raw)
	}
	if err != nil {
		m.sup.log.Warn("the node's next process may miss a time of the clock", "err", err)
	}
}
