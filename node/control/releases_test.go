package control

import (
	"strings"
	"testing"
	"testing/synctest"

	"meshnode/node/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// After a refused release the former one is back already. "reload || rollback" must not go one further back.
func TestRollbackAfterARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &apps{base: alone(t)}
		put := func(command string) {
			t.Helper()
			app := spec.App{Name: "web", Command: []string{command}, Dir: "/"}.WithDefaults()
			if _, err := c.cluster.Store.Apply(t.Context(), fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any, Serves: true, Time: 1}}); err != nil {
				t.Fatal(err)
			}
		}
		put("one")
		put("two")
		if _, err := c.cluster.Store.Apply(t.Context(), fsm.Command{Advance: &fsm.Advance{App: "web", Release: 2, Done: true}}); err != nil {
			t.Fatal(err)
		}
		put("three")
		if _, err := c.cluster.Store.Apply(t.Context(), fsm.Command{Refuse: &fsm.Refuse{App: "web", Release: 3, Why: "it fails"}}); err != nil {
			t.Fatal(err)
		}
		_, err := c.rollback(t.Context(), api.Request{App: "web"}, api.RollbackRequest{})
		if want := "release 3 of web was refused, and release 2 goes on already; for the one before that: meshnode rollback web 1"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
		if app := c.cluster.State().Apps.Named("web"); app.Release != 2 {
			t.Errorf("release %d runs, want 2", app.Release)
		}
	})
}

// A worker that was started after a refused release had come runs its files, whatever number it has.
func TestWorkersStartedAfterARefusal(t *testing.T) {
	app := spec.App{Name: "web", Standing: spec.Standing{Release: 2}}
	up := func(seconds float64) api.WorkerStatus {
		return api.WorkerStatus{App: "web", Release: 2, PID: 1, Uptime: seconds}
	}
	synctest.Test(t, func(t *testing.T) {
		since := int64(946684800 - 60) // a bubble begins with the year 2000
		for seconds, want := range map[float64]bool{3600: false, 60: false, 30: true} {
			if got := startedAfter([]api.WorkerStatus{up(3600), up(seconds)}, app, since); got != want {
				t.Errorf("one that has run for %v s: %v, want %v", seconds, got, want)
			}
		}
	})
}
