package doctor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/delivery"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// doctorOf returns the doctor of server a, which has a peer b. The app "elsewhere" has no worker on a. Call it inside a synctest bubble.
func doctorOf(t *testing.T, apps ...spec.App) *Doctor {
	t.Helper()
	st, err := clustertest.Open(t.Context(), t.TempDir(), "a-1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	for _, app := range apps {
		put := fsm.Put{App: app.WithDefaults(), PrevModified: fsm.Any, Time: 1000}
		if _, err := st.Apply(t.Context(), fsm.Command{Put: &put}); err != nil {
			t.Fatal(err)
		}
	}
	view := &cluster.View{Node: "a", Store: st}
	view.SetMembers(map[string]mesh.Member{"a": {Name: "a", Status: mesh.Alive, Zone: "eu"}, "b": {Name: "b", Status: mesh.Alive}})
	data := appdata.NewStore(appdata.Options{Logger: hclog.NewNullLogger()})
	return New(Options{Joiner: &join.Joiner{Cluster: view}, Files: &delivery.Delivery{Data: data},
		ResolveApp: func(app spec.App) (spec.App, bool) { return app, app.Name != "coming" },
		AssignedCount: func(app spec.App) int {
			if app.Name == "elsewhere" {
				return 0
			}
			return 1
		}})
}

func appIn(dir, name string) spec.App {
	return spec.App{Name: name, Dir: dir, Command: []string{"./run"}}
}

func linesOf(checks []api.Check) (out []string) {
	for _, c := range checks {
		out = append(out, c.State+": "+c.What)
	}
	slices.Sort(out)
	return out
}

const sqliteHeader = "SQLite format 3\x00"

func TestScanReportsDataOfAppsOnSeveralServers(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "uploads"), 0o700), write("uploads/a.png", ""), write("app.db", sqliteHeader),
		write("seed.db", sqliteHeader), os.Chtimes(filepath.Join(dir, "seed.db"), time.Time{}, time.Unix(999, 0))); err != nil {
		t.Fatal(err)
	}
	found := []string{api.CheckFinding + ": web runs on 2 servers, but keeps data that only a has: app.db, uploads"}
	web, stopped, single := appIn(dir, "web"), appIn(dir, "stopped"), appIn(dir, "single")
	stopped.Stopped, stopped.Placement.Zone, single.Placement.Zone = true, "eu", "eu"
	apart, off := single, appIn(dir, "off")
	apart.Dir, off.Stopped = t.TempDir(), true
	synctest.Test(t, func(t *testing.T) {
		in := api.DataRequest{Apps: []string{"unknown", "stopped", "off", "elsewhere", "web"}}
		expect := func(when string, d *Doctor, in api.DataRequest, want []string) {
			t.Helper()
			checks, err := d.handleLocalData(t.Context(), api.Request{}, in)
			if got := linesOf(checks); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: got %q, %v; want %q", when, got, err, want)
			}
		}
		d := doctorOf(t, web, stopped, off, apart, appIn(dir, "elsewhere"))
		expect("on two servers", d, in, found)
		expect("when b takes no workers", d, api.DataRequest{Apps: in.Apps, NoWorkers: []string{"b"}}, nil)
		expect("beside an app that runs only here", doctorOf(t, web, single), in, nil)

		ended, cancel := context.WithCancel(t.Context())
		cancel()
		got := d.scanApps(ended, in)
		if len(got) != 1 || got[0].State != api.CheckUnknown || !strings.HasSuffix(got[0].What, "files of web") {
			t.Errorf("out of time: got %+v, want web as not covered", got)
		}
		d.scanSem <- struct{}{}
		if _, err := d.handleLocalData(t.Context(), api.Request{}, in); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("beside a scan that hangs: got %v, want a timeout", err)
		}
	})
}

func TestNeedsOfTheAppsThatRunHere(t *testing.T) {
	dir, empty := t.TempDir(), t.TempDir()
	err := errors.Join(os.WriteFile(filepath.Join(dir, "run"), nil, 0o700), os.WriteFile(filepath.Join(dir, "node"), nil, 0o700))
	if err != nil {
		t.Fatal(err)
	}
	js, limited, stopped := appIn(dir, "js"), appIn(dir, "limited"), appIn(empty, "stopped")
	js.Command, limited.Process.Limits.Tasks, stopped.Stopped = []string{"./node"}, 100, true
	synctest.Test(t, func(t *testing.T) {
		d := doctorOf(t, js, limited, stopped, appIn(empty, "elsewhere"), appIn(dir, "coming"), appIn(empty, "broken"))
		n := d.collectRequirements()
		want := []string{api.CheckFinding + ": broken cannot be started on a",
			api.CheckFinding + ": the files of coming have not arrived on a",
			api.CheckWell + ": the files of js are on a", api.CheckWell + ": the files of limited are on a"}
		slices.Sort(want)
		if got := linesOf(n.checks); !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("got %q, want %q", got, want)
		}
		if n.limitedApp != "limited" || len(n.nodeBinaries) != 1 || n.nodeBinaries[filepath.Join(dir, "node")] != "js" {
			t.Errorf("got limits of %q and programs %v, want those of limited and js", n.limitedApp, n.nodeBinaries)
		}
		d.diskSem <- struct{}{}
		if got := d.checkLocalServer(t.Context()); got[len(got)-1] != hungDiskFinding("a") {
			t.Errorf("beside a check that hangs: got %+v", got)
		}
	})
}

func TestOthersAreTheServersThatHaveNotLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := doctorOf(t)
		d.opts.Joiner.Cluster.SetMembers(map[string]mesh.Member{"a": {Name: "a", Status: mesh.Alive}, "c": {Name: "c", Status: mesh.Left},
			"b": {Name: "b", Addr: "b:7946", Status: mesh.Failed}})
		if got := d.peerAddrs(t.Context()); len(got) != 1 || got["b"] != "b:7946" {
			t.Errorf("got %v, want only b", got)
		}
	})
}
