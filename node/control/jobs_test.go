package control

import (
	"strings"
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestJobIsAFindingUntilItSucceeds(t *testing.T) {
	now := time.Date(2026, 5, 5, 12, 30, 0, 0, time.UTC)
	for _, c := range []struct {
		total      int
		runs, want string // one run for each hour, with its server; "-" for none
	}{
		{1, "failed@a skipped@a succeeded@b", ""},
		{1, "succeeded@a failed@a failed@b running@a", "app_failed"},
		{1, "skipped@a skipped@a stopped@a", "job_skipped"},
		{1, "succeeded@a -", "job_missed"},
		{1, "-", "job_missed"},
		{0, "failed@a succeeded@b", "app_failed"},
		{0, "failed@gone succeeded@a", ""},
	} {
		app := spec.App{Name: "job"}
		app.Restart, app.Placement.Total = spec.Restart{Off: true, Cron: "@hourly"}, c.total
		l, words := api.LocalStatus{Workers: []api.WorkerStatus{{App: "job"}}}, strings.Fields(c.runs)
		l.Runs, l.Member.Uptime = map[string][]api.JobRun{}, 86400
		for i, word := range words {
			if outcome, node, hasRun := strings.Cut(word, "@"); hasRun {
				end := now.Truncate(time.Hour).Add(time.Duration(i+1-len(words)) * time.Hour)
				l.Runs["job"] = append(l.Runs["job"],
					api.JobRun{Node: node, End: end, Outcome: outcome, Schedule: "@hourly", Next: end.Add(time.Hour)})
			}
		}
		got := ""
		for _, w := range findJobProblems(app, map[string]api.LocalStatus{"a": l, "b": l}, now) {
			got += w.Code
		}
		equal(t, c.runs, got, c.want)
	}
}
