package reconcile

import (
	"slices"
	"time"

	"meshnode/node/portable/api"
)

// Counted says whose uptime matters. A static site has no process, and so needs none.
type Counted int

const (
	// ReadyWorkers suits a caller that waits for readiness by itself.
	ReadyWorkers Counted = iota
	// ReadyAndComingWorkers also counts a worker that starts or waits for its restart, with an uptime of zero.
	ReadyAndComingWorkers
	// AllProcesses counts each worker that has a process, whatever its status.
	AllProcesses
)

// UptimeRule is what an app's workers must do to have stayed up.
type UptimeRule struct {
	App       string // "" if the workers and exits are of one app already
	MinUptime time.Duration
	Counted   Counted
	// A crash counts if it is of Release, and not in Baseline: the exits that were known when the wait began.
	Release  uint64
	Baseline []api.Exit
}

// UptimeVerdict is the result of JudgeUptime.
type UptimeVerdict struct {
	Remaining time.Duration // until the youngest worker is old enough; 0 if it is, or if there is none
	Crash     *api.Exit     // the newest one that counts, if any
}

// JudgeUptime reports whether an app's workers have stayed up. A caller that does not mind crashes passes no exits.
func JudgeUptime(rule UptimeRule, workers []api.WorkerStatus, exits []api.Exit) UptimeVerdict {
	verdict := UptimeVerdict{Crash: rule.findCrash(exits)}
	for _, w := range workers {
		uptime, counts := rule.Counted.findUptime(w)
		if rule.isAbout(w.App) && counts {
			verdict.Remaining = max(verdict.Remaining, rule.MinUptime-uptime)
		}
	}
	return verdict
}

func (r UptimeRule) isAbout(app string) bool { return r.App == "" || app == r.App }

func (c Counted) findUptime(w api.WorkerStatus) (uptime time.Duration, counts bool) {
	isComing := w.Status == "starting" || w.Status == "backoff"
	if isComing && c == ReadyAndComingWorkers {
		return 0, true
	}
	isReady := w.Status == api.WorkerReady || w.Status == api.WorkerStandby
	counts = w.PID > 0 && (isReady || c == AllProcesses)
	return time.Duration(w.Uptime * float64(time.Second)), counts
}

// findCrash compares the exits themselves, not their number, because a server keeps only its last ones, and a report may be missing.
func (r UptimeRule) findCrash(exits []api.Exit) (newest *api.Exit) {
	known := slices.Clone(r.Baseline)
	for _, exit := range exits {
		if !r.isAbout(exit.App) || exit.Release != r.Release || !exit.Failed {
			continue
		}
		if i := slices.IndexFunc(known, func(k api.Exit) bool { return isSameExit(k, exit) }); i >= 0 {
			known = slices.Delete(known, i, i+1)
			continue
		}
		if newest == nil || exit.Time.After(newest.Time) {
			newest = &exit
		}
	}
	return newest
}

// isSameExit compares the times apart, because each decoding may give them another Location.
func isSameExit(a, b api.Exit) bool {
	isSameTime := a.Time.Equal(b.Time)
	a.Time = b.Time
	return isSameTime && a == b
}
