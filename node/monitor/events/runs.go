package events

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/cron"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// ShownRuns is how many runs of a job are listed.
const ShownRuns = api.MaxRuns

// NewRun returns the record of a job run that starts and ends now. app.Created, a Raft index, serves as the app's unique ID.
func NewRun(app spec.App, w supervisor.Worker, node string) *api.JobRun {
	now := time.Now()
	return &api.JobRun{AppID: app.Created, Node: node, Worker: strconv.Itoa(w.Slot), Release: w.Release, Start: now.UTC(), End: now.UTC(),
		Schedule: app.Restart.Cron, Next: cron.FindNext(app.Restart.Cron, now).UTC()}
}

// DescribeRun returns the event for the exit of a scheduled job, with the run's outcome attached.
func DescribeRun(app spec.App, x supervisor.Exit, node string) api.Event {
	e, run := DescribeExit(x, node), NewRun(app, x.Worker, node)
	run.AppID, run.Start, run.Reason = cmp.Or(x.AppID, app.Created), x.Started.UTC(), spec.Clip(x.Reason, 200)
	switch e.Run, run.Outcome = run, api.RunStopped; {
	case x.Cause.Finished:
		run.Outcome = api.RunSucceeded
	case x.Cause.Replaced != "" && len(app.Addresses()) == 0:
		run.Outcome, run.Reason = api.RunFailed, spec.Clip("was replaced before its end: "+x.Cause.Replaced, 200)
	case x.Cause.Failed:
		run.Outcome = api.RunFailed
	case e.Text == "":
		e.Kind, e.Severity, e.Text = "job", "", fmt.Sprintf("%s/%d on %s was stopped before its end", x.App, x.Slot, node)
	}
	return e
}

// DescribeSkip returns the event for a scheduled run that was skipped because the previous run was still going.
func DescribeSkip(app spec.App, w supervisor.Worker, started time.Time, node string) api.Event {
	run := NewRun(app, w, node)
	run.Outcome, run.Reason = api.RunSkipped, fmt.Sprintf("the run before had not ended after %s", time.Since(started).Round(time.Second))
	return api.Event{Kind: "job", App: w.App, Severity: api.SeverityWarning, Run: run,
		Text: fmt.Sprintf("%s/%d on %s has skipped a run: %s", w.App, w.Slot, node, run.Reason)}
}

// ListRuns returns, for each outcome, a job's newest count runs, plus the newest run of each worker that has none among them.
func (l *Log) ListRuns(app spec.App, count int) (runs []api.JobRun) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, outcome := range []string{api.RunSucceeded, api.RunFailed, api.RunSkipped, api.RunStopped} {
		entries, seen := l.groups[group{app.Name, outcome}], make(map[[2]string]bool)
		for i, e := range slices.Backward(entries) {
			if r := e.Run; r != nil &&
				r.AppID == app.Created &&
				(len(entries)-i <= count || !seen[[2]string{r.Node, r.Worker}]) {
				runs, seen[[2]string{r.Node, r.Worker}] = append(runs, *r), true
			}
		}
	}
	return runs
}
