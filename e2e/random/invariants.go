package random

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/node/api"
	"meshnode/store/spec"
)

const (
	confirming = 3 * drain   // confirming is how long all servers may take to say what a verb has waited for: former workers drain, and the clock may replace others meanwhile.
	calm       = time.Second // calm is how long clients use what is there between two steps.
)

// settled waits until everything holds that should in one of the states, and returns that state.
func (w *world) settled(limit time.Duration, outcomes ...*state) (*state, error) {
	for begun := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		var failed error
		for _, w.now = range outcomes {
			if failed = w.holds(); failed == nil && len(outcomes) > 1 {
				failed = w.configured(outcomes)
			}
			if failed == nil {
				return w.now, nil
			}
		}
		if time.Since(begun) > limit {
			return w.now, failed
		}
	}
}

// configured tells the states apart that a verb without a clear outcome may have led to: by the versions that the configuration has.
func (w *world) configured(outcomes []*state) error {
	for name, want := range w.now.apps {
		if !slices.ContainsFunc(outcomes, func(s *state) bool { return s.apps[name].version != want.version }) {
			continue
		}
		r := w.nodes[w.now.up()[0]].Run("describe", name, "-json")
		var all []struct{ App spec.App }
		if err := json.Unmarshal([]byte(r.Out), &all); err != nil || len(all) != 1 {
			return fmt.Errorf("describe %s: exit %d, %w: %s%s", name, r.Code, err, r.Out, r.Err)
		}
		if got := all[0].App.Env["VERSION"]; got != want.version {
			return fmt.Errorf("%s is configured with version %s, want %s", name, got, want.version)
		}
	}
	return nil
}

// holds returns the first of what does not hold now.
func (w *world) holds() error {
	if err := w.notes(); err != nil {
		return err
	}
	var first api.Status
	for i, name := range w.now.running() {
		s, err := w.nodes[name].Status()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if i == 0 {
			first = s
		} else if s.Index > first.Index { // a job commits every few seconds, and a busy machine needs as long for this loop
			if first, err = w.nodes[w.now.up()[0]].Status(); err != nil {
				return fmt.Errorf("%s: %w", w.now.up()[0], err)
			}
		}
		if err := errors.Join(w.agrees(first, s), w.runs(s), w.warns(s), w.floats(s)); err != nil {
			return fmt.Errorf("%s says: %w", name, err)
		}
		workers, err := w.nodes[name].Workers()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := errors.Join(w.staffed(s, workers), w.processes(name, workers)); err != nil {
			return fmt.Errorf("%s says: %w", name, err)
		}
	}
	return nil
}

// agrees compares what a server says of the cluster with what another one says.
func (w *world) agrees(first, s api.Status) error {
	var alive []string
	for _, m := range s.Members {
		if m.Status == "alive" {
			alive = append(alive, m.Node)
		}
		if m.Node == temporary && (m.Role == "voter" || m.Role == "leader") {
			return fmt.Errorf("the temporary server is a %s", m.Role)
		}
	}
	switch {
	case s.Leader == "" || s.Leader != first.Leader || !s.Quorum:
		return fmt.Errorf("leader %q, elsewhere %q, majority %v", s.Leader, first.Leader, s.Quorum)
	case s.Index != first.Index:
		return fmt.Errorf("configuration %d, elsewhere %d", s.Index, first.Index)
	case !slices.Equal(alive, w.now.running()):
		return fmt.Errorf("%s are alive, want %s", list(alive), list(w.now.running()))
	}
	return nil
}

// wanted is the number of workers that an app should have (count).
func (w *world) wanted(name string) int {
	a, f := w.now.apps[name], featured(name)
	switch {
	case a.stopped:
		return 0
	case f.once:
		return a.workers
	case f.settings["serves"] != nil: // it stays off the temporary server
		return a.workers * len(w.now.up())
	default:
		return a.workers * len(w.now.running())
	}
}

// runs compares the apps with what they should be.
func (w *world) runs(s api.Status) error {
	for _, a := range s.Apps {
		want, there := w.now.apps[a.App]
		if !there {
			return fmt.Errorf("there is an app %s", a.App)
		}
		serves := slices.Contains(w.now.serving(), a.App)
		switch {
		case a.Rollout != nil:
			return fmt.Errorf("%s is being rolled out", a.App)
		case a.Stopped != want.stopped:
			return fmt.Errorf("%s: stopped is %v", a.App, a.Stopped)
		case serves && (a.Workers != w.wanted(a.App) || a.Ready+a.Ended != a.Workers), !serves && a.Ready > 0:
			return fmt.Errorf("%s has %d workers ready, %d ended, wants %d; right is %d", a.App, a.Ready, a.Ended, a.Workers, w.wanted(a.App))
		}
	}
	if len(s.Apps) != len(w.now.apps) {
		return fmt.Errorf("there are %d apps, want %d", len(s.Apps), len(w.now.apps))
	}
	return nil
}

// staffed looks at each worker.
func (w *world) staffed(s api.Status, workers []api.WorkerStatus) error {
	release, count := make(map[string]uint64), make(map[string]int)
	for _, a := range s.Apps {
		release[a.App] = a.Release
	}
	for _, x := range workers {
		if !x.Runs() {
			continue
		}
		f := featured(x.App)
		count[x.App]++
		switch {
		case x.Release != release[x.App]:
			return fmt.Errorf("worker %s/%s on %s has release %d, want %d", x.App, x.Worker, x.Node, x.Release, release[x.App])
		case x.Status != "ready" && f.every == 0:
			return fmt.Errorf("worker %s/%s on %s is %s", x.App, x.Worker, x.Node, x.Status)
		case f.once && x.Node == temporary:
			return fmt.Errorf("%s runs on the temporary server", x.App)
		case f.home != "" && x.Node != f.home:
			return fmt.Errorf("%s runs on %s, want %s", x.App, x.Node, f.home)
		case f.renewed > 0 && x.Uptime > (f.renewed+returning).Seconds():
			return fmt.Errorf("worker %s/%s on %s is %.0f s old, though the clock replaces it every %v", x.App, x.Worker, x.Node, x.Uptime, f.renewed)
		}
	}
	for name := range w.now.apps {
		if f := featured(name); f.every == 0 && slices.Contains(w.now.serving(), name) && count[name] != w.wanted(name) {
			return fmt.Errorf("%s has %d workers, want %d", name, count[name], w.wanted(name))
		}
	}
	return nil
}

// warns returns warnings that have no cause.
func (w *world) warns(s api.Status) error {
	for _, warning := range s.Warnings {
		// These outlast the fault before by up to a minute. The clients judge each request themselves.
		aboutRequests := warning.Code == api.FindingSlow || warning.Code == api.FindingFailing
		if !aboutRequests && !w.caused(warning) {
			return fmt.Errorf("a warning without a cause: %s", warning.What)
		}
	}
	return nil
}

// caused reports whether something that has been done explains a warning.
func (w *world) caused(warning api.Warning) bool {
	missing := len(w.now.up()) < 3 || len(w.now.are(down)) > 0
	if missing && strings.Contains(warning.What, "is lost, nothing can be changed") {
		return true
	}
	for _, name := range w.now.are(down) {
		if strings.HasPrefix(warning.What, name+" ") {
			return true
		}
	}
	if _, rest, found := strings.Cut(warning.What, "which reaches no worker of "); found && warning.Code == "address" {
		apps, _, _ := strings.Cut(rest, ":")
		return !slices.ContainsFunc(strings.Split(apps, ", "), func(app string) bool {
			home := featured(app).home
			return home == "" || w.now.servers[home] == up
		})
	}
	if f := features(); warning.App != "" && slices.ContainsFunc(f, func(f feature) bool { return f.name == warning.App }) {
		home := featured(warning.App).home
		if home != "" && w.now.servers[home] != up {
			return true
		}
		return strings.Contains(warning.What, "workers failed") && slices.ContainsFunc(w.past, func(d done) bool {
			return d.Do == "kill-worker" && d.On == warning.App || d.Fault == "kill-worker" && d.At == warning.App
		})
	}
	return false
}

// unconfirmed reports whether a server has ended what is to run once since a time, because it had heard of no majority for 4 s: the price of never having two workers
// at once. On a machine that is too busy to hold an election that happens without a fault.
func (w *world) unconfirmed(since time.Time) bool {
	return slices.ContainsFunc(w.now.up(), func(name string) bool {
		return !w.nodes[name].Logged("no majority knows of this server any more", since.Add(-patience/10)).IsZero()
	})
}

// may reports whether an operation may cost a loss.
func may(name, on string, l loss) bool {
	o, _ := named(name)
	return o.costs != nil && o.costs(on, l)
}

// unlost returns what clients have lost that no step may cost.
func (w *world) unlost() error {
	var out []error
	for _, l := range w.clients.counted() {
		excused := slices.ContainsFunc(w.past, func(d done) bool {
			return d.begun.Before(l.ended) && (d.settled.IsZero() || l.begun.Before(d.settled)) && (may(d.Do, d.On, l) || may(d.Fault, d.At, l))
		})
		if !excused && (!featured(l.app).once || !w.unconfirmed(l.begun)) {
			out = append(out, errors.New(l.String()))
		}
	}
	return errors.Join(out...)
}
