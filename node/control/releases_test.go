package control

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// After a refused release the previous one already runs, so "reload || rollback" must not go back further.
func TestRollbackAfterARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &appController{cluster: newSoloView(t), log: hclog.NewNullLogger()}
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
		want := "release 3 of web was refused, and release 2 is already running; for the one before that: meshnode rollback web 1"
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
		if app := c.cluster.State().Apps.Get("web"); app.Release != 2 {
			t.Errorf("release %d runs, want 2", app.Release)
		}
	})
}

// A worker started after a refused release arrived runs that release's files, whatever its own release number.
func TestWorkersStartedAfterARefusal(t *testing.T) {
	app := spec.App{Name: "web", Standing: spec.Standing{Release: 2}}
	up := func(seconds float64) api.WorkerStatus {
		return api.WorkerStatus{App: "web", Release: 2, PID: 1, Uptime: seconds}
	}
	synctest.Test(t, func(t *testing.T) {
		since := int64(946684800 - 60) // synctest's clock starts at 2000-01-01
		for seconds, want := range map[float64]bool{3600: false, 60: false, 30: true} {
			if got := hasWorkerStartedAfter([]api.WorkerStatus{up(3600), up(seconds)}, app, since); got != want {
				t.Errorf("one that has run for %v s: %v, want %v", seconds, got, want)
			}
		}
	})
}
