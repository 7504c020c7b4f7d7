package assets

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// timeline is one server that follows an app. Release n has the script /n-0a1b2c3d.js, and all have /vendor-0a1b2c3d.js.
type timeline struct {
	site
	view appView
	now  time.Time
}

func newTimeline() *timeline {
	l := &timeline{site: site{keep: time.Hour, loads: make(map[string]*load)}, now: time.Unix(1e9, 0)}
	l.view = appView{c: &spec.Cluster{History: make(map[string][]spec.Past)}, app: siteApp("web", "node")}
	return l
}

func scriptOf(release any) string { return fmt.Sprint("/", release, "-0a1b2c3d.js") }

// propose makes the next release. The present one goes on if rolling is set.
func (l *timeline) propose(rolling bool) {
	app := &l.view.app
	if app.Release > 0 {
		l.view.c.History["web"] = append(l.view.c.History["web"], spec.Past{App: *app})
	}
	if rolling {
		app.Rollout.Stable = app.Release
	}
	app.Newest++
	app.Release, app.Since, app.Bundle.Name = app.Newest, l.now.Unix(), fmt.Sprint(app.Newest)
}

func (l *timeline) follow() (t *table, missed bool, dropped int) {
	l.ledger = followApp(l.ledger, l.view, l.now)
	t, dropped = l.load()
	return t, l.ledger.Incomplete, dropped
}

func (l *timeline) load() (*table, int) {
	for _, r := range l.ledger.Releases {
		if load := l.loadOf(r); load.manifest == nil {
			load.manifest = &manifest{files: []assetFile{{url: scriptOf(r.Bundle)}, {url: scriptOf("vendor")}}}
		}
	}
	return l.settle(l.now)
}

func expectAnswered(t *testing.T, when string, table *table, want ...any) {
	t.Helper()
	for _, release := range []any{1, 2, 3, "vendor"} {
		if has, sure := table.look(scriptOf(release)); has != slices.Contains(want, release) || !sure {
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
	if expectAnswered(t, "during the rollout", table, 1, 2); missed {
		t.Error("the peers are asked at an ordinary deploy")
	}
	l.view.c.History["web"], stable.Newest = []spec.Past{{App: l.view.app, Refused: "it fails"}}, 2
	l.view.app, l.view.running = stable, []uint64{1, 2}
	table, _, _ = l.follow()
	expectAnswered(t, "while a refused worker answers", table, 1, 2)
	l.view.running = []uint64{1}
	table, _, _ = l.follow()
	expectAnswered(t, "afterwards", table, 2)
	l.now = l.now.Add(time.Hour)
	if table, _, _ = l.follow(); !table.isIdle() {
		t.Errorf("an hour later: %+v", table)
	}
}

func TestServerThatWasAwayLearnsWhenACanaryEnded(t *testing.T) {
	present := newTimeline()
	present.propose(false)
	present.follow()
	present.propose(true)
	present.follow()
	away := newTimeline()
	away.ledger = present.ledger
	present.now, present.view.app.Rollout = present.now.Add(48*time.Hour), spec.Rollout{}
	present.follow()

	away.view, away.now = present.view, present.now.Add(30*time.Minute)
	if away.ledger = followApp(away.ledger, away.view, time.Time{}); !away.ledger.Incomplete {
		t.Error("it does not ask its peers")
	}
	table, _ := away.load()
	expectAnswered(t, "by its own knowledge", table)
	peerNow := away.now
	away.now = away.now.Add(100 * time.Hour) // its clock is wrong
	away.ledger = mergeLedger(away.ledger, present.ledger, away.now, peerNow)
	table, _ = away.load()
	expectAnswered(t, "with the peer's ledger", table, 1)
	away.now = away.now.Add(30 * time.Minute)
	table, _ = away.load()
	expectAnswered(t, "an hour after the promotion", table)
}

func TestOldestReleasesGoAtTheLimit(t *testing.T) {
	l, dropped := newTimeline(), 0
	var table *table
	for range maxFormerReleases + 3 {
		l.now = l.now.Add(time.Second)
		l.propose(false)
		var more int
		table, _, more = l.follow()
		dropped += more
	}
	if expectAnswered(t, "at the limit", table, 3); dropped != 2 || len(table.former[0].files) != 1 {
		t.Errorf("%d were dropped; a former release has %v", dropped, table.former[0].files)
	}
}

func TestOnlyHashedScriptsWaitForAManifest(t *testing.T) {
	l := newTimeline()
	l.ledger.Releases = []api.AssetRelease{{Bundle: "2"}, {Bundle: "1"}}
	table, _ := l.settle(l.now)
	for path, waits := range map[string]bool{scriptOf(2): true, "/_nuxt/a.css": true, "/app.js": false, "/api/0a1b2c3d.json": false} {
		if has, sure := table.look(path); has || sure == waits {
			t.Errorf("%s: has %v, sure %v", path, has, sure)
		}
	}
}

func TestSiteWithOneReleaseAllocatesNothing(t *testing.T) {
	l, k, path := newTimeline(), &Keeper{o: Options{Modified: neverModified}}, []byte(scriptOf(1))
	l.propose(false)
	table, _, _ := l.follow()
	app := l.view.app.Name
	k.tables.Store(app, table)
	if n := testing.AllocsPerRun(10, func() { k.Look(app, "", path) }); n > 0 {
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
	expectAnswered(t, "during the rollout", table, 2, "vendor")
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
	expectAnswered(t, "when it is on again", table)
}

func TestBuildOfANeighbourNeverBecomesPublic(t *testing.T) {
	l := newTimeline()
	l.propose(false)
	l.follow()
	l.propose(false)
	l.view.c.Apps = l.view.c.Apps.With("admin", siteApp("admin", "npm start"))
	table, _, _ := l.follow()
	expectAnswered(t, "when a second site has come", table, 1)
	l.view.c.Apps = spec.Apps{}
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
	if table, _, _ := l.follow(); table.former[0].find(scriptOf("vendor")) == nil {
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
	k := &Keeper{o: Options{Modified: neverModified}}
	k.tables.Store("web", &table{serving: []*manifest{{files: []assetFile{{url: "/new", immutable: true}}}},
		former: []*manifest{{files: []assetFile{{url: "/new", immutable: true}, {url: "/old", immutable: true}, {url: "/plain"}}}}})
	for path, want := range map[string]string{"/new": "max-age=60", "/old": "max-age=31536000, immutable", "/plain": ""} {
		if got, err := k.Open(t.Context(), "web", path); err != nil || got.Caching != want {
			t.Errorf("%s: got %q, %v; want %q", path, got.Caching, err, want)
		}
	}
}
