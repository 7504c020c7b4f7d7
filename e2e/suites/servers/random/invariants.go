package random

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const (
	settleTimeout = 3 * drainTimeout // for all servers to show a command's result, despite draining workers and scheduled restarts
	stepPause     = time.Second      // undisturbed traffic between two steps
)

// awaitState waits until all invariants hold for one of the outcomes, and returns that outcome.
func (w *world) awaitState(limit time.Duration, outcomes ...*state) (*state, error) {
	for begun := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		var failed error
		for _, w.want = range outcomes {
			if failed = w.checkInvariants(); failed == nil && len(outcomes) > 1 {
				failed = w.checkVersions(outcomes)
			}
			if failed == nil {
				return w.want, nil
			}
		}
		if len(w.history) > 0 && time.Since(w.history[len(w.history)-1].begun) > maxSilence { // a later recovery does not excuse this
			s, err := w.nodes[w.want.up()[0]].Status()
			silence := w.checkFailuresAreNamed(s)
			if err == nil && silence != nil {
				return w.want, silence
			}
		}
		if time.Since(begun) > limit {
			return w.want, failed
		}
	}
}

// checkVersions checks the configured version of each app on which the outcomes differ, to tell which outcome an interrupted command had.
func (w *world) checkVersions(outcomes []*state) error {
	for name, want := range w.want.apps {
		if !slices.ContainsFunc(outcomes, func(s *state) bool { return s.apps[name].version != want.version }) {
			continue
		}
		r := w.nodes[w.want.up()[0]].Run("describe", name, "-json")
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

// checkInvariants returns the first violation of the expected state.
func (w *world) checkInvariants() error {
	if err := w.checkSingletons(); err != nil {
		return err
	}
	var first api.Status
	for i, name := range w.want.running() {
		s, err := w.nodes[name].Status()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if i == 0 {
			first = s
		} else if s.Index > first.Index { // a job commits every few seconds, and a busy machine needs as long for this loop
			if first, err = w.nodes[w.want.up()[0]].Status(); err != nil {
				return fmt.Errorf("%s: %w", w.want.up()[0], err)
			}
		}
		if err := errors.Join(w.checkAgreement(first, s), w.checkApps(s), w.checkWarnings(s), w.checkFloatingIPs(s)); err != nil {
			return fmt.Errorf("%s says: %w", name, err)
		}
		workers, err := w.nodes[name].Workers()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := errors.Join(w.checkWorkers(s, workers), w.checkProcesses(name, workers), w.checkFailuresAreNamed(s)); err != nil {
			return fmt.Errorf("%s says: %w", name, err)
		}
	}
	return nil
}

// checkAgreement compares a server's view of the cluster with the first server's, and with the expected members.
func (w *world) checkAgreement(first, s api.Status) error {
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
	case !slices.Equal(alive, w.want.running()):
		return fmt.Errorf("%s are alive, want %s", joinNames(alive), joinNames(w.want.running()))
	}
	return nil
}

func (w *world) wantedWorkers(name string) int {
	a, f := w.want.apps[name], featureOf(name)
	switch {
	case a.stopped:
		return 0
	case f.singleton:
		return a.workers
	case f.settings["serves"] != nil: // it stays off the temporary server
		return a.workers * len(w.want.up())
	default:
		return a.workers * len(w.want.running())
	}
}

func (w *world) checkApps(s api.Status) error {
	for _, a := range s.Apps {
		want, exists := w.want.apps[a.App]
		if !exists {
			return fmt.Errorf("there is an app %s", a.App)
		}
		serves := slices.Contains(w.want.serving(), a.App)
		switch {
		case a.Rollout != nil:
			return fmt.Errorf("%s is being rolled out", a.App)
		case a.Stopped != want.stopped:
			return fmt.Errorf("%s: stopped is %v", a.App, a.Stopped)
		case serves &&
			(a.Workers != w.wantedWorkers(a.App) || a.Ready+a.Ended != a.Workers), !serves && a.Ready > 0:
			return fmt.Errorf("%s has %d workers ready, %d ended, wants %d; right is %d", a.App, a.Ready, a.Ended, a.Workers,
				w.wantedWorkers(a.App))
		}
	}
	if len(s.Apps) != len(w.want.apps) {
		return fmt.Errorf("there are %d apps, want %d", len(s.Apps), len(w.want.apps))
	}
	return nil
}

func (w *world) checkWorkers(s api.Status, workers []api.WorkerStatus) error {
	release, count := make(map[string]uint64), make(map[string]int)
	for _, a := range s.Apps {
		release[a.App] = a.Release
	}
	for _, x := range workers {
		if !x.Runs() {
			continue
		}
		if _, exists := release[x.App]; !exists {
			return fmt.Errorf("worker %s/%s on %s belongs to no app", x.App, x.Worker, x.Node)
		}
		f := featureOf(x.App)
		count[x.App]++
		switch {
		case x.Release != release[x.App]:
			return fmt.Errorf("worker %s/%s on %s has release %d, want %d", x.App, x.Worker, x.Node, x.Release, release[x.App])
		case x.Status != "ready" && f.jobInterval == 0:
			return fmt.Errorf("worker %s/%s on %s is %s", x.App, x.Worker, x.Node, x.Status)
		case f.singleton && x.Node == temporary:
			return fmt.Errorf("%s runs on the temporary server", x.App)
		case f.pinnedTo != "" && x.Node != f.pinnedTo:
			return fmt.Errorf("%s runs on %s, want %s", x.App, x.Node, f.pinnedTo)
		case f.restartEvery > 0 && x.Uptime > (f.restartEvery+rejoinTimeout).Seconds():
			return fmt.Errorf("worker %s/%s on %s is %.0f s old, though the clock replaces it every %v", x.App, x.Worker, x.Node, x.Uptime,
				f.restartEvery)
		}
	}
	for name := range w.want.apps {
		if f := featureOf(name); f.jobInterval == 0 && slices.Contains(w.want.serving(), name) && count[name] != w.wantedWorkers(name) {
			return fmt.Errorf("%s has %d workers, want %d", name, count[name], w.wantedWorkers(name))
		}
	}
	return nil
}

// checkWarnings returns an error for a warning that no step explains.
func (w *world) checkWarnings(s api.Status) error {
	for _, warning := range s.Warnings {
		// These warnings outlast a fault by up to a minute, and the clients check every request anyway.
		aboutRequests := warning.Code == api.FindingSlow || warning.Code == api.FindingFailing
		if !aboutRequests && !w.isExplained(warning) {
			return fmt.Errorf("a warning without a cause: %s", warning.What)
		}
	}
	return nil
}

// isExplained reports whether an earlier step explains a warning.
func (w *world) isExplained(warning api.Warning) bool {
	isAboutCrashes := warning.App == "shop" && (strings.HasPrefix(warning.Subject, "GET /throw") || warning.Code == "crash_loop")
	if isAboutCrashes && slices.ContainsFunc(w.history, func(d stepRecord) bool { return d.Do == "crash-route" }) {
		return true
	}
	missing := len(w.want.up()) < 3 || len(w.want.serversIn(down)) > 0
	if missing && strings.Contains(warning.What, "is lost, nothing can be changed") {
		return true
	}
	for _, name := range w.want.serversIn(down) {
		if strings.HasPrefix(warning.What, name+" ") {
			return true
		}
	}
	if _, rest, found := strings.Cut(warning.What, "which reaches no worker of "); found && warning.Code == "address" {
		apps, _, _ := strings.Cut(rest, ":")
		return !slices.ContainsFunc(strings.Split(apps, ", "), func(app string) bool {
			home := featureOf(app).pinnedTo
			return home == "" || w.want.servers[home] == up
		})
	}
	if f := features(); warning.App != "" && slices.ContainsFunc(f, func(f feature) bool { return f.name == warning.App }) {
		home := featureOf(warning.App).pinnedTo
		if home != "" && w.want.servers[home] != up {
			return true
		}
		return strings.Contains(warning.What, "workers failed") && slices.ContainsFunc(w.history, func(d stepRecord) bool {
			return (d.Do == "kill-worker" && d.On == warning.App) ||
				(d.Fault == "kill-worker" && d.At == warning.App)
		})
	}
	return false
}

// lostQuorumSince reports whether a server has stopped its singleton workers after 4 s without contact to a majority, as it must to rule
// out duplicates. On a machine too busy to hold an election, this happens even without a fault.
func (w *world) lostQuorumSince(since time.Time) bool {
	return slices.ContainsFunc(w.want.up(), func(name string) bool {
		return !w.nodes[name].Logged("no majority knows of this server any more", since.Add(-clientTimeout/10)).IsZero()
	})
}

// isLostToRenumbering reports whether the client's worker may have been replaced to move NODE_APP_INSTANCE=0. That follows some seconds
// after a server has come or gone, and so can fall into a later step.
func (w *world) isLostToRenumbering(l loss) bool {
	if !l.isBoundToWorker() {
		return false
	}
	replaced := regexp.MustCompile(`(?m)^(\S+) .* worker is being replaced: worker=` + l.app + `/0 .*NODE_APP_INSTANCE=0`)
	for _, n := range w.nodes {
		for _, line := range replaced.FindAllStringSubmatch(n.Output(), -1) {
			at, err := time.Parse(time.RFC3339, line[1])
			if err == nil && at.Before(l.ended) && l.begun.Sub(at) < stopTimeout {
				return true
			}
		}
	}
	return false
}

// isLossAllowed reports whether the named operation may cause the loss.
func isLossAllowed(name, target string, l loss) bool {
	o, _ := findOperation(name)
	return o.mayLose != nil && o.mayLose(target, l)
}

// checkLosses returns an error for each client loss that no step was allowed to cause.
func (w *world) checkLosses() error {
	var out []error
	for _, l := range w.clients.takeLosses() {
		excused := slices.ContainsFunc(w.history, func(d stepRecord) bool {
			return d.begun.Before(l.ended) && (d.settled.IsZero() || l.begun.Before(d.settled)) &&
				(isLossAllowed(d.Do, d.On, l) || isLossAllowed(d.Fault, d.At, l))
		})
		excused = excused || w.isLostToRenumbering(l)
		if !excused && (!featureOf(l.app).singleton || !w.lostQuorumSince(l.begun)) {
			out = append(out, errors.New(l.String()))
		}
	}
	return errors.Join(out...)
}
