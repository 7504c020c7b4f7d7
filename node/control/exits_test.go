package control

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// Status warns of a crash-looping app, even though it is ready most of the time, until it gets a new release.
func TestAppThatCrashesAgainAndAgain(t *testing.T) {
	now := time.Date(2026, 1, 31, 3, 0, 0, 0, time.UTC)
	report := func(now time.Time, exits ...api.Exit) api.LocalStatus {
		return api.LocalStatus{Time: now, Exits: exits, Progress: map[string]api.NodeProgress{"web": {State: api.StateDone}}}
	}
	exit := func(now time.Time, ago time.Duration, release uint64, failed bool, why string) api.Exit {
		return api.Exit{App: "web", Time: now.Add(-ago), Release: release, Failed: failed, Reason: why}
	}
	ahead := now.Add(time.Hour) // server b's clock is ahead
	all := map[string]api.LocalStatus{
		"a": report(now, exit(now, time.Minute, 2, true, "no file"), exit(now, 2*time.Minute, 2, true, "no database"),
			exit(now, 10*time.Minute, 2, true, "long ago"), exit(now, time.Second, 2, false, "asked to stop")),
		"b": report(ahead, exit(ahead, 3*time.Minute, 2, true, "no database"), exit(ahead, time.Minute, 1, true, "of the release before")),
	}
	for _, c := range []struct {
		name string
		app  spec.App
		want []string
	}{
		{"it goes on", spec.App{Standing: spec.Standing{Release: 2}}, []string{"web: workers failed 3 times within 5 minutes, on a, b, and were started again; the last no file"}},
		{"another release", spec.App{Standing: spec.Standing{Release: 3}}, nil},
		{"stopped", spec.App{Standing: spec.Standing{Release: 2}, Stopped: true}, nil},
	} {
		var got []string
		for _, w := range crashWarnings(all, &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"web": c.app})}) {
			got = append(got, w.What)
		}
		if d := cmp.Diff(c.want, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, d)
		}
	}
}

func TestExitsOfOneAppLeaveThoseOfAnother(t *testing.T) {
	var exits Exits
	for i := range crashesTold + 2*exitsKept {
		exits.Add(supervisor.Exit{Worker: supervisor.Worker{App: map[bool]string{true: "shop", false: "noisy"}[i < crashesTold]}})
	}
	counts := make(map[string]int)
	for _, x := range exits.list("a", spec.Apps{}) {
		counts[x.App]++
	}
	if diff := cmp.Diff(map[string]int{"shop": crashesTold, "noisy": exitsKept - crashesTold}, counts); diff != "" {
		t.Error(diff)
	}
}
