package assets

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// timeline simulates an app's releases on one server. Release n has the script /n-0a1b2c3d.js, and all have /vendor-0a1b2c3d.js.
type timeline struct {
	site
	view appView
	now  time.Time
}

func newTimeline() *timeline {
	l := &timeline{site: site{retention: time.Hour, loads: make(map[string]*loadState)}, now: time.Unix(1e9, 0)}
	l.view = appView{config: &spec.Cluster{History: make(map[string][]spec.Past)}, app: siteApp("web", "node")}
	return l
}

func scriptOf(release any) string { return fmt.Sprint("/", release, "-0a1b2c3d.js") }

// propose creates the next release. If rolling is set, the current release keeps serving.
func (l *timeline) propose(rolling bool) {
	app := &l.view.app
	if app.Release > 0 {
		l.view.config.History["web"] = append(l.view.config.History["web"], spec.Past{App: *app})
	}
	if rolling {
		app.Rollout.Stable = app.Release
	}
	app.Newest++
	app.Release, app.Since, app.Bundle.Name = app.Newest, l.now.Unix(), fmt.Sprint(app.Newest)
}

func (l *timeline) follow() (t *table, missed bool, dropped int) {
	l.ledger = updateLedger(l.ledger, l.view, l.now)
	t, dropped = l.load()
	return t, l.ledger.Incomplete, dropped
}

func (l *timeline) load() (*table, int) {
	for _, r := range l.ledger.Releases {
		if load := l.loadStateOf(r); load.manifest == nil {
			load.manifest = &manifest{files: []assetFile{{url: scriptOf(r.Bundle)}, {url: scriptOf("vendor")}}}
		}
	}
	return l.buildTable(l.now)
}

func expectServed(t *testing.T, when string, table *table, want ...any) {
	t.Helper()
	for _, release := range []any{1, 2, 3, "vendor"} {
		if has, sure := table.shouldServe(scriptOf(release)); has != slices.Contains(want, release) || !sure {
			t.Errorf("%s: the script of %v is answered here: %v (sure: %v)", when, release, has, sure)
		}
	}
}

func TestRefusedReleaseServesUntilItsWorkersHaveEnded(t *testing.T) {
	l := newTimeline()
	l.propose(false)
	l.follow()
	stable := l.view.app
	l.propose(true)
	table, missed, _ := l.follow()
	if expectServed(t, "during the rollout", table, 1, 2); missed {
		t.Error("the peers are asked at an ordinary deploy")
	}
	l.view.config.History["web"], stable.Newest = []spec.Past{{App: l.view.app, Refused: "it fails"}}, 2
	l.view.app, l.view.running = stable, []uint64{1, 2}
	table, _, _ = l.follow()
	expectServed(t, "while a refused worker answers", table, 1, 2)
	l.view.running = []uint64{1}
	table, _, _ = l.follow()
	expectServed(t, "afterwards", table, 2)
	l.now = l.now.Add(time.Hour)
	if table, _, _ = l.follow(); !table.isIdle() {
		t.Errorf("an hour later: %+v", table)
	}
}

func TestServerThatWasAwayLearnsWhenACanaryEnded(t *testing.T) {
	online := newTimeline()
	online.propose(false)
	online.follow()
	online.propose(true)
	online.follow()
	offline := newTimeline()
	offline.ledger = online.ledger
	online.now, online.view.app.Rollout = online.now.Add(48*time.Hour), spec.Rollout{}
	online.follow()

	offline.view, offline.now = online.view, online.now.Add(30*time.Minute)
	if offline.ledger = updateLedger(offline.ledger, offline.view, time.Time{}); !offline.ledger.Incomplete {
		t.Error("it does not ask its peers")
	}
	table, _ := offline.load()
	expectServed(t, "by its own knowledge", table)
	peerNow := offline.now
	offline.now = offline.now.Add(100 * time.Hour) // its clock is wrong
	offline.ledger = mergeLedger(offline.ledger, online.ledger, offline.now, peerNow)
	table, _ = offline.load()
	expectServed(t, "with the peer's ledger", table, 1)
	offline.now = offline.now.Add(30 * time.Minute)
	table, _ = offline.load()
	expectServed(t, "an hour after the promotion", table)
}

func TestOldestReleasesGoAtTheLimit(t *testing.T) {
	l, dropped := newTimeline(), 0
	var table *table
	for range maxOldReleases + 3 {
		l.now = l.now.Add(time.Second)
		l.propose(false)
		var more int
		table, _, more = l.follow()
		dropped += more
	}
	if expectServed(t, "at the limit", table, 3); dropped != 2 || len(table.previous[0].files) != 1 {
		t.Errorf("%d were dropped; a former release has %v", dropped, table.previous[0].files)
	}
}

func TestOnlyHashedScriptsWaitForAManifest(t *testing.T) {
	l := newTimeline()
	l.ledger.Releases = []api.AssetRelease{{Bundle: "2"}, {Bundle: "1"}}
	table, _ := l.buildTable(l.now)
	for path, waits := range map[string]bool{scriptOf(2): true, "/_nuxt/a.css": true, "/app.js": false, "/api/0a1b2c3d.json": false} {
		if has, sure := table.shouldServe(path); has || sure == waits {
			t.Errorf("%s: has %v, sure %v", path, has, sure)
		}
	}
}

func TestSiteWithOneReleaseAllocatesNothing(t *testing.T) {
	l, k, path := newTimeline(), &Manager{opts: Options{AppVersion: neverModified}}, []byte(scriptOf(1))
	l.propose(false)
	table, _, _ := l.follow()
	app := l.view.app.Name
	k.tables.Store(app, table)
	if n := testing.AllocsPerRun(10, func() { k.MayServe(app, "", path) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestCorrectionPublishesNothingWhileItRollsOut(t *testing.T) {
	l := newTimeline()
	l.view.app.Web.Assets.Folders = map[string]string{"/": spec.InRelease + "/dist"}
	l.propose(false)
	l.follow()
	l.propose(true)
	l.view.app.Web.Assets.Folders = map[string]string{"/": spec.InRelease + "/dist/client"}
	table, _, _ := l.follow()
	expectServed(t, "during the rollout", table, 2, "vendor")
}

func TestServerThatWasAwayForgetsWhatWasTurnedOff(t *testing.T) {
	l := newTimeline()
	l.propose(false)
	l.follow()
	stale := l.ledger
	l.propose(false)
	l.view.app.Web.Assets.Keep = -1
	l.propose(false)
	l.view.app.Web.Assets.Keep = 0
	l.follow()
	stale.Releases[0].Ended = l.now
	l.ledger = mergeLedger(l.ledger, stale, l.now, l.now)
	table, _ := l.load()
	expectServed(t, "when it is on again", table)
}

func TestBuildOfANeighbourNeverBecomesPublic(t *testing.T) {
	l := newTimeline()
	l.propose(false)
	l.follow()
	l.propose(false)
	l.view.config.Apps = l.view.config.Apps.With("admin", siteApp("admin", "npm start"))
	table, _, _ := l.follow()
	expectServed(t, "when a second site has come", table, 1)
	l.view.config.Apps = spec.Apps{}
	l.propose(true)
	l.follow()
	for _, r := range l.ledger.Releases {
		if slices.Contains(r.Layout.Builds, nextOutput) != (r.Release == 3) {
			t.Errorf("when it is deleted, release %d has the builds %v", r.Release, r.Layout.Builds)
		}
	}
}

func TestReleaseKeepsFilesThatItSharesWithOneThatMayBeDropped(t *testing.T) {
	l := newTimeline()
	for _, allow := range [][]string{nil, {"10.0.0.0/8"}} {
		l.propose(false)
		l.view.app.Web.Rules.Allow = allow
		l.follow()
	}
	if table, _, _ := l.follow(); table.previous[0].findFile(scriptOf("vendor")) == nil {
		t.Error("the first release has lost the shared script")
	}
}

func TestAppCreatedAgainInheritsNoAssets(t *testing.T) {
	l := newTimeline()
	for range 2 {
		l.propose(false)
		l.follow()
	}
	before := l.ledger
	l.view.app.Created++
	l.follow()
	if got := mergeLedger(l.ledger, before, l.now, l.now).Releases; len(got) != 1 {
		t.Errorf("got %+v, want only the present release", got)
	}
}

func TestCachingOfAssets(t *testing.T) {
	k := &Manager{opts: Options{AppVersion: neverModified}}
	k.tables.Store("web", &table{serving: []*manifest{{files: []assetFile{{url: "/new", immutable: true}}}},
		previous: []*manifest{{files: []assetFile{{url: "/new", immutable: true}, {url: "/old", immutable: true}, {url: "/plain"}}}}})
	for path, want := range map[string]string{"/new": "max-age=60", "/old": "max-age=31536000, immutable", "/plain": ""} {
		if got, err := k.Open(t.Context(), "web", path); err != nil || got.CacheControl != want {
			t.Errorf("%s: got %q, %v; want %q", path, got.CacheControl, err, want)
		}
	}
}
