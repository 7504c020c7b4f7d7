package control

import (
	"cmp"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/node/api/findings"
	"meshnode/node/cron"
	"meshnode/node/monitor/events"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// missedAfter leaves a job the time to move to another server.
const missedAfter = time.Minute

const runTimeLayout = time.DateTime + " UTC"

// listRuns returns those that this server runs, and those that it has events of.
func (c *local) listRuns(scope api.Scope, slots map[string][]supervisor.Status) map[string][]api.JobRun {
	all, count := make(map[string][]api.JobRun), 1
	if scope.Limited {
		count = events.ShownRuns
	}
	for name, app := range scope.In(c.cluster.State()) {
		if !app.Job() {
			continue
		}
		all[name] = c.o.Insights.Events.ListRuns(app, count)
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

// mergeRuns returns each run once, the last to end first.
func mergeRuns(app string, all map[string]api.LocalStatus) []api.JobRun {
	runs := []api.JobRun{}
	for _, l := range all {
		runs = append(runs, l.Runs[app]...)
	}
	compare := func(a, b api.JobRun) int {
		return cmp.Or(b.End.Compare(a.End), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Worker, b.Worker))
	}
	slices.SortFunc(runs, compare)
	return slices.CompactFunc(runs, func(a, b api.JobRun) bool { return compare(a, b) == 0 })
}

func describeJob(app spec.App, all map[string]api.LocalStatus, now time.Time) *api.JobStatus {
	if !app.Job() {
		return nil
	}
	runs := mergeRuns(app.Name, all)
	job := &api.JobStatus{Runs: slices.Clone(runs[:min(len(runs), events.ShownRuns)])}
	slices.SortStableFunc(job.Runs, func(a, b api.JobRun) int { return b.Start.Compare(a.Start) })
	if i := slices.IndexFunc(runs, func(r api.JobRun) bool { return r.Outcome == api.RunSucceeded }); i >= 0 {
		job.LastSuccess = runs[i].End
	}
	if len(runs) > 0 && runs[0].Schedule == app.Restart.Cron && runs[0].Next.After(now) && !app.Stopped {
		job.Next = runs[0].Next
	} else if !app.Stopped {
		job.Next = cron.FindNext(app.Restart.Cron, now).UTC()
	}
	return job
}

// findDueTime returns the first time of the schedule for which no run is known; zero if that cannot be told.
func findDueTime(app spec.App, runs []api.JobRun, all map[string]api.LocalStatus, now time.Time) time.Time {
	since := max(app.Since, app.Ran.Time)
	for _, l := range all {
		if l.Runs == nil { // an older server keeps no records
			return time.Time{}
		}
		if !l.Member.Temporary { // it may have been an older one until then
			since = max(since, now.Unix()-int64(l.Member.Uptime))
		}
	}
	if len(runs) > 0 && runs[0].Schedule == app.Restart.Cron && max(app.Since, app.Ran.Time) < runs[0].Next.Unix() {
		return runs[0].Next
	}
	return cron.FindNext(app.Restart.Cron, time.Unix(since, 0).Add(missedAfter).In(now.Location())).UTC()
}

// findJobProblems reports what has gone wrong since the last success. That of a single job counts on any server.
func findJobProblems(app spec.App, all map[string]api.LocalStatus, now time.Time) (out []api.Warning) {
	if !app.Job() || app.Stopped {
		return nil
	}
	runs, seen := mergeRuns(app.Name, all), make(map[[2]string]bool)
	if due := findDueTime(app, runs, all, now); !due.IsZero() && now.Sub(due) > missedAfter {
		out = append(out, findings.JobMissed.New(findings.App(app.Name), due.Format(runTimeLayout)))
	}
	for _, r := range runs {
		place, about := "", findings.App(app.Name, r.Node)
		hasItsSlot := func(w api.WorkerStatus) bool { return w.App == app.Name && w.Worker == r.Worker }
		if app.Placement.Total != 1 {
			place = r.Node + "/" + r.Worker
		}
		switch {
		case seen[[2]string{place, api.RunSucceeded}], seen[[2]string{place, r.Outcome}]:
		case place != "" && !slices.ContainsFunc(all[r.Node].Workers, hasItsSlot):
		case r.Outcome == api.RunSkipped:
			out = append(out, findings.JobSkipped.New(about, r.End.Format(runTimeLayout), r.Reason))
		case r.Outcome == api.RunFailed && all[r.Node].Progress[app.Name].Error == "" && len(app.Addresses()) == 0 && !app.Web.IsSite():
			out = append(out, findings.AppFailed.New(about, "its run of "+r.Start.Format(runTimeLayout)+" "+r.Reason))
		}
		seen[[2]string{place, r.Outcome}] = true
	}
	return findings.Merge(out)
}
