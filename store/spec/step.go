package spec

import "slices"

// Step is the state of a program that runs once during a deploy, such as a migration.
type Step struct {
	// State is running, done or failed, or skipped if the release was deployed without running it.
	State Outcome `json:"state"`
	// Runs are the servers that have started it, in order.
	Runs []StepRun `json:"runs,omitempty"`
	// Why is the reason for a failure.
	Why string `json:"why,omitempty"`
}

// StepRun is the run of a step on one server.
type StepRun struct {
	Node string `json:"node"`
	// Token identifies the node's process that may start the program.
	Token string `json:"token"`
	// Ended is true once the program has exited successfully.
	Ended bool `json:"ended,omitempty"`
}

// IsZero reports whether the release is not a step.
func (s Step) IsZero() bool { return s.State == "" }

// RunOn returns the run on the named server, if any.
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

// IsStepDue reports whether a server still has to run the step. Without a cluster-wide Total, it is due even on a server that missed the
// deployment, because it may prepare the local disk. MaxTurns limits the number of servers.
func (a App) IsStepDue(node string) bool {
	if _, ran := a.Step.RunOn(node); ran || len(a.Step.Runs) >= MaxTurns {
		return false
	}
	if total := a.Placement.Total; total > 0 {
		return a.Step.State == Running && len(a.Step.Runs) < total
	}
	return a.Step.State == Running || a.Step.State == Done
}

// MayClaimStep reports whether a server may reserve and start its run. During the deployment, only one server runs the step at a time.
func (a App) MayClaimStep(node string) bool {
	_, busy := a.Step.OpenRun()
	return a.IsStepDue(node) && (!busy || a.Step.State == Done)
}

// IsJobWithoutClients tells a job from a server that is restarted on a schedule.
func (a App) IsJobWithoutClients() bool {
	return a.Job() &&
		len(a.Addresses()) == 0 &&
		!a.Web.IsSite() &&
		!a.Web.IsHTTP()
}

// IsCertainStep reports whether a program that looks like a step is one however long it runs. One of a PM2 file may never exit.
func (a App) IsCertainStep() bool { return a.Placement.IsSingle() && !a.IsLimited() }

// LooksLikeStep reports whether the app is configured like a program that runs once and serves no clients.
func (a App) LooksLikeStep() bool {
	return a.Restart.Off &&
		!a.Job() &&
		!a.Stopped &&
		len(a.Listen) == 0 &&
		!a.Web.IsHTTP()
}
