package control

import (
	"cmp"
	"slices"
	"time"

	"meshnode/node/monitor/events"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/portable/cron"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// missedRunGrace gives a scheduled job time to move to another server before its run counts as missed.
const missedRunGrace = time.Minute

const runTimeLayout = time.DateTime + " UTC"

// listRuns returns, by job name, this server's active and logged runs. Unless scope names specific apps, only the latest are read.
func (c *localController) listRuns(scope api.Scope, slots map[string][]supervisor.Status) map[string][]api.JobRun {
	all, count := make(map[string][]api.JobRun), 1
	if scope.Limited {
		count = events.ShownRuns
	}
	for name, app := range scope.Select(c.cluster.State()) {
		if !app.Job() {
			continue
		}
		all[name] = c.insights.Events.ListRuns(app, count)
		for _, s := range slots[name] {
			if s.Runs() {
				run := events.NewRun(app, supervisor.Worker{Slot: s.Slot, Release: s.Release}, c.cluster.Node)
				run.Start, run.Outcome = s.StartedAt.UTC(), api.RunRunning
				all[name] = append(all[name], *run)
			}
		}
	}
	return all
}

func mergeRuns(app string, reports map[string]api.LocalStatus) []api.JobRun {
	runs := []api.JobRun{}
	for _, report := range reports {
		runs = append(runs, report.Runs[app]...)
	}
	compare := func(a, b api.JobRun) int {
		return cmp.Or(b.End.Compare(a.End), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Worker, b.Worker))
	}
	slices.SortFunc(runs, compare)
	return slices.CompactFunc(runs, func(a, b api.JobRun) bool { return compare(a, b) == 0 })
}

func hasLastRunFailed(app string, reports map[string]api.LocalStatus) bool {
	runs := mergeRuns(app, reports)
	return len(runs) > 0 && runs[0].Outcome == api.RunFailed
}

func describeJob(app spec.App, reports map[string]api.LocalStatus, now time.Time) *api.JobStatus {
	if !app.Job() {
		return nil
	}
	runs := mergeRuns(app.Name, reports)
	job := &api.JobStatus{Runs: slices.Clone(runs[:min(len(runs), events.ShownRuns)])}
	slices.SortStableFunc(job.Runs, func(a, b api.JobRun) int { return b.Start.Compare(a.Start) })
	if i := slices.IndexFunc(runs, func(r api.JobRun) bool { return r.Outcome == api.RunSucceeded }); i >= 0 {
		job.LastSuccess = runs[i].End
	}
	if app.IsScheduleOff() {
		return job
	}
	if len(runs) > 0 &&
		runs[0].Schedule == app.Restart.Cron &&
		runs[0].Next.After(now) &&
		!app.Stopped {
		job.Next = runs[0].Next
	} else if !app.Stopped {
		job.Next = cron.FindNext(app.Restart.Cron, now).UTC()
	}
	return job
}

// findDueTime returns the first scheduled time with no known run, or the zero time if that cannot be determined. runs is sorted newest
// first. app.Since and app.Ran.Time are the Unix times of the current release and of the last finished run.
func findDueTime(app spec.App, runs []api.JobRun, reports map[string]api.LocalStatus, now time.Time) time.Time {
	since := max(app.Since, app.Ran.Time)
	for _, report := range reports {
		if !report.Member.Temporary { // a run that was due while its server was down is not missed
			since = max(since, now.Unix()-int64(report.Member.Uptime))
		}
	}
	if len(runs) > 0 && runs[0].Schedule == app.Restart.Cron && max(app.Since, app.Ran.Time) < runs[0].Next.Unix() {
		return runs[0].Next
	}
	return cron.FindNext(app.Restart.Cron, time.Unix(since, 0).Add(missedRunGrace).In(now.Location())).UTC()
}

// findInterruptedRun returns the start of the job's last run if that was stopped or has vanished with its server, or else the zero time.
func findInterruptedRun(app spec.App, runs []api.JobRun) time.Time {
	isKnown := slices.ContainsFunc(runs, func(r api.JobRun) bool { return r.Outcome != api.RunSkipped && r.Start.Unix() >= app.Ran.Time })
	switch {
	case !app.IsJobWithoutClients():
	case app.Placement.IsSingle() && app.Ran.IsOpen() && !isKnown:
		return time.Unix(app.Ran.Time, 0)
	case len(runs) > 0 && runs[0].Outcome == api.RunStopped:
		return runs[0].Start
	}
	return time.Time{}
}

// findJobProblems reports missed, interrupted, skipped and failed runs since the last success. Runs are tracked per slot (server and
// worker number), except that for a job with one worker in the cluster a success on any server counts.
func findJobProblems(app spec.App, reports map[string]api.LocalStatus, now time.Time) (out []api.Warning) {
	if !app.Job() || app.Stopped {
		return nil
	}
	runs, seen := mergeRuns(app.Name, reports), make(map[[2]string]bool)
	if due := findDueTime(app, runs, reports, now); !due.IsZero() && now.Sub(due) > missedRunGrace && !app.IsScheduleOff() {
		out = append(out, findings.JobMissed.New(findings.App(app.Name), due.Format(runTimeLayout)))
	}
	if start := findInterruptedRun(app, runs); !start.IsZero() {
		out = append(out, findings.JobInterrupted.New(findings.App(app.Name), start.UTC().Format(runTimeLayout)))
	}
	for _, r := range runs {
		slot, about := "", findings.App(app.Name, r.Node)
		inSameSlot := func(w api.WorkerStatus) bool { return w.App == app.Name && w.Worker == r.Worker }
		if app.Placement.Total != 1 {
			slot = r.Node + "/" + r.Worker
		}
		switch {
		case seen[[2]string{slot, api.RunSucceeded}], seen[[2]string{slot, r.Outcome}]:
		case slot != "" && !slices.ContainsFunc(reports[r.Node].Workers, inSameSlot):
		case r.Outcome == api.RunSkipped:
			out = append(out, findings.JobSkipped.New(about, r.End.Format(runTimeLayout), r.Reason))
		// Report a failed run only if the server reports no error for the app itself, and the app serves no clients.
		case r.Outcome == api.RunFailed && reports[r.Node].Progress[app.Name].Error == "" && app.IsJobWithoutClients():
			out = append(out, findings.AppFailed.New(about, "its run of "+r.Start.Format(runTimeLayout)+" "+r.Reason))
		}
		seen[[2]string{slot, r.Outcome}] = true
	}
	return findings.Merge(out)
}
