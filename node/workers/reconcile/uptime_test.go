package reconcile

import (
	"testing"
	"time"

	"meshnode/node/portable/api"
)

func TestRemainingUptime(t *testing.T) {
	worker := func(status string, pid int, uptime float64) api.WorkerStatus {
		return api.WorkerStatus{App: "web", Status: status, PID: pid, Uptime: uptime}
	}
	for name, c := range map[string]struct {
		worker api.WorkerStatus
		want   [3]float64 // seconds, by Counted
	}{
		"old enough":    {worker("ready", 1, 4), [3]float64{0, 0, 0}},
		"young":         {worker("ready", 1, 1.5), [3]float64{2.5, 2.5, 2.5}},
		"young standby": {worker("standby", 1, 3), [3]float64{1, 1, 1}},
		"static site":   {worker("ready", 0, 0), [3]float64{0, 0, 0}},
		"starting":      {worker("starting", 1, 3), [3]float64{0, 4, 1}},
		"in backoff":    {worker("backoff", 0, 0), [3]float64{0, 4, 0}},
		"draining":      {worker("draining", 1, 3), [3]float64{0, 0, 1}},
		"stopped":       {worker("stopped", 0, 0), [3]float64{0, 0, 0}},
		"another app":   {api.WorkerStatus{App: "blog", Status: "ready", PID: 1}, [3]float64{0, 0, 0}},
	} {
		for counted, want := range c.want {
			rule := UptimeRule{App: "web", MinUptime: 4 * time.Second, Counted: Counted(counted)}
			got := JudgeUptime(rule, []api.WorkerStatus{c.worker, worker("ready", 2, 60)}, nil)
			if got.Remaining.Seconds() != want || got.Crash != nil {
				t.Errorf("%s, counted %d: got %+v, want %v s", name, counted, got, want)
			}
		}
	}
}

func TestCrashSinceTheBaseline(t *testing.T) {
	crash := func(reason string, second int64) api.Exit {
		return api.Exit{App: "web", Release: 2, Failed: true, Reason: reason, Time: time.Unix(second, 0)}
	}
	known := crash("known", 5)
	decodedAgain := known
	decodedAgain.Time = known.Time.In(time.FixedZone("", 19800))
	for name, c := range map[string]struct {
		exits []api.Exit
		want  string
	}{
		"no exit":               {nil, ""},
		"a known crash":         {[]api.Exit{known}, ""},
		"in another location":   {[]api.Exit{decodedAgain}, ""},
		"a new crash":           {[]api.Exit{known, crash("new", 6)}, "new"},
		"the known one is gone": {[]api.Exit{crash("new", 6)}, "new"},
		"a clock is behind":     {[]api.Exit{known, crash("new", 1)}, "new"},
		"the newest":            {[]api.Exit{crash("first", 6), crash("last", 8), crash("second", 7)}, "last"},
		"a clean exit":          {[]api.Exit{{App: "web", Release: 2, Reason: "clean"}}, ""},
		"another release":       {[]api.Exit{{App: "web", Release: 1, Failed: true, Reason: "old"}}, ""},
		"another app":           {[]api.Exit{{App: "blog", Release: 2, Failed: true, Reason: "other"}}, ""},
	} {
		got := ""
		if verdict := JudgeUptime(UptimeRule{App: "web", Release: 2, Baseline: []api.Exit{known}}, nil, c.exits); verdict.Crash != nil {
			got = verdict.Crash.Reason
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
