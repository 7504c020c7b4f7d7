package spec

import "slices"

// Step is the run of a release whose program must run once, such as a migration.
type Step struct {
	// State is running, done, failed, or skipped where the release came without a run.
	State Outcome `json:"state"`
	// Runs are the servers that have begun to run it, in their order.
	Runs []StepRun `json:"runs,omitempty"`
	// Why says how it failed.
	Why string `json:"why,omitempty"`
}

// StepRun is the run of a step on one server.
type StepRun struct {
	Node string `json:"node"`
	// Token identifies the node's process that may start the program.
	Token string `json:"token"`
	// Ended is true once the program has ended well.
	Ended bool `json:"ended,omitempty"`
}

// IsZero reports whether the release is no step.
func (s Step) IsZero() bool { return s.State == "" }

// RunOn returns the run of a server.
func (s Step) RunOn(node string) (StepRun, bool) {
	if i := slices.IndexFunc(s.Runs, func(r StepRun) bool { return r.Node == node }); i >= 0 {
		return s.Runs[i], true
	}
	return StepRun{}, false
}

// OpenRun returns the run that has not ended.
func (s Step) OpenRun() (StepRun, bool) {
	if i := slices.IndexFunc(s.Runs, func(r StepRun) bool { return !r.Ended }); i >= 0 {
		return s.Runs[i], true
	}
	return StepRun{}, false
}

// StepIsDue reports whether a server still has to run the app's step. A step of every server is also due on one that missed the
// deployment, because it may prepare that server's own disk.
func (a App) StepIsDue(node string) bool {
	if _, ran := a.Step.RunOn(node); ran || len(a.Step.Runs) >= MaxTurns {
		return false
	}
	if total := a.Placement.Total; total > 0 {
		return a.Step.State == Running && len(a.Step.Runs) < total
	}
	return a.Step.State == Running || a.Step.State == Done
}

// MayClaimStep reports whether a server may begin its run now. During the deployment one server runs at a time.
func (a App) MayClaimStep(node string) bool {
	_, busy := a.Step.OpenRun()
	return a.StepIsDue(node) && (!busy || a.Step.State == Done)
}

// LooksLikeStep reports whether the app's settings are those of a program that is started once and serves no clients.
func (a App) LooksLikeStep() bool {
	return a.Restart.Off && !a.Job() && !a.Stopped && len(a.Listen) == 0 && !a.Web.HTTP()
}
