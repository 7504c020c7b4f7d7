package spec

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func appOf(t *testing.T, text string) App {
	t.Helper()
	var apps Apps
	if err := apps.UnmarshalJSON([]byte(`{"a":{` + strings.ReplaceAll(text, "'", `"`) + `}}`)); err != nil {
		t.Fatal(err)
	}
	return apps.Get("a")
}

// checkApps checks the result of fn for apps that are written as JSON with single quotes.
func checkApps[T any](t *testing.T, fn func(App) T, cases map[string]T) {
	t.Helper()
	for text, want := range cases {
		equal(t, text, fn(appOf(t, text)), want)
	}
}

func TestTiers(t *testing.T) {
	checkApps(t, App.Tier, map[string]Tier{
		"": TierFront, "'listen':[':80']": TierFront, "'listen':['localhost:80']": TierInternal, "'learned':['[::1]:80']": TierInternal,
		"'listen':[':5432']": TierData, "'listen':[':5432'],'web':{'paths':['/']}": TierFront, "'listen':[':5432/udp']": TierFront,
		"'listen':[':1'],'service':{'connect':'h:1'}": TierData, "'listen':[':1'],'service':{'serves':'redis-primary'}": TierData,
		"'listen':[':1'],'service':{'serves':'x'}": TierFront, "'listen':['[::1]:1'],'service':{'serves':'x'}": TierData,
	})
	checkApps(t, App.IsService, map[string]bool{"'listen':['[::1]:1']": true, "'learned':['[::1]:1']": false, "'listen':[':1']": false})
	checkApps(t, App.IsLocalService, map[string]bool{
		"'listen':['[::1]:6379','[::1]:1']": true, "'listen':['[::1]:6379',':1']": false, "'listen':['[::1]:1']": false,
	})
	checkApps(t, func(a App) [2]int { return [2]int{len(a.Exposures("")), len(a.Exposures("10.0.0.1"))} }, map[string][2]int{
		"'listen':[':6379',':6379/udp',':80']": {1, 0}, "'listen':['0.0.0.0:6379']": {1, 1}, "'listen':[':6379'],'stopped':true": {},
	})
}

func TestReplacingWorkers(t *testing.T) {
	checkApps(t, func(a App) [2]int { return [2]int{a.WaveSize(1), a.WaveSize(9)} }, map[string][2]int{
		"": {1, 4}, "'wave':{'workers':3}": {1, 3}, "'wave':{'percent':100}": {1, 9}, "'order':'restart'": {1, 1},
		"'order':'stop-first'": {1, 1}, "'placement':{'total':1}": {1, 1}, "'service':{'serves':'x'}": {1, 1},
	})
	checkApps(t, func(a App) string { a = a.WithDefaults(); return fmt.Sprint(a.Order, a.Timeouts.Drain) }, map[string]string{
		"'process':{'fork':true}": "start-first30", "'placement':{'total':1}": "stop-first30", "'placement':{'total':2}": "start-first30",
		"'process':{'fork':true},'placement':{'total':1}": "stop-first5",
	})
	checkApps(t, func(a App) [2]bool { return [2]bool{a.Rollout.Held(), a.Rollout.HasCanary()} }, map[string][2]bool{
		"'rollout':{'stable':1}": {}, "'rollout':{'hold':1,'nodes':['a']}": {},
		"'rollout':{'stable':1,'hold':1,'nodes':['a']}": {true, true}, "'rollout':{'stable':1,'hold':2,'nodes':['a']}": {false, true},
	})
}

func TestWhenAStepIsDue(t *testing.T) {
	const busy, ended = "'step':{'state':'running','runs':[{'node':'b'}]}", "'step':{'state':'running','runs':[{'node':'b','ended':true}]}"
	checkApps(t, func(a App) [2]bool { return [2]bool{a.IsStepDue("a"), a.MayClaimStep("a")} }, map[string][2]bool{
		busy: {true, false}, ended: {true, true}, ended + ",'placement':{'total':1}": {}, ended + ",'placement':{'total':2}": {true, true},
		"'step':{'state':'done','runs':[{'node':'b'}]}": {true, true}, "'step':{'state':'done','runs':[{'node':'a'}]}": {},
		"'step':{'state':'done'},'placement':{'total':1}": {}, "'step':{'state':'failed'}": {}, "'step':{'state':'skipped'}": {},
	})
	const off = "'restart':{'off':true}"
	checkApps(t, func(a App) [2]bool { return [2]bool{a.LooksLikeStep(), a.Job()} }, map[string][2]bool{
		off: {true, false}, off + ",'stopped':true": {}, off + ",'listen':[':1']": {}, off + ",'web':{'hosts':['a']}": {},
		"'restart':{'off':true,'cron':'@daily'}": {false, true}, "'restart':{'cron':'@daily'}": {},
	})
}

func TestWhereAnAppMayRun(t *testing.T) {
	s := Server{Name: "a", Zone: "z", Tags: map[string]string{"k": "v"}, Temporary: true}
	checkApps(t, s.MayRun, map[string]bool{
		"": true, "'placement':{'nodes':['b','a'],'zone':'z','tags':{'k':'v'}}": true, "'placement':{'nodes':['b']}": false,
		"'placement':{'zone':'y'}": false, "'placement':{'tags':{'k':'w'}}": false, "'placement':{'tags':{'x':''}}": false,
		"'placement':{'total':1}": false, "'service':{'serves':'x'}": false,
	})
	equal(t, "once", []bool{Placement{Total: 1}.IsMovableSingle(), Placement{Total: 1, Pinned: true}.IsMovableSingle(),
		Placement{Total: 2}.IsMovableSingle()},
		[]bool{true, false, false})
	for pair, want := range map[string][2]bool{
		"127.0.0.1:1 :1": {true}, "127.0.0.1:1 :2": {}, "10.0.0.1:1 :1": {true}, "10.0.0.2:1 :1": {}, "localhost:1 [::1]:1": {true},
		"127.0.0.1:1 127.0.0.2:1": {}, "10.0.0.1:1 localhost:1": {false, true}, "10.0.0.2:1 localhost:1": {}, "h:1 h:1": {true},
	} {
		to, listen, _ := strings.Cut(pair, " ")
		s := Service{Connect: to}
		equal(t, pair, [2]bool{s.Occupies(listen, "10.0.0.1"), s.MayOccupy(listen, "10.0.0.1")}, want)
	}
}

func TestSitesAndTheirFiles(t *testing.T) {
	c := &Cluster{Settings: map[string]string{SettingHTTPPort: "443", SettingTargetLoad: "75", SettingIdle: "1m0s"}}
	equal(t, "settings", fmt.Sprint(c.TargetLoad(), c.IdleTimeout(), new(Cluster).TargetLoad()), "0.75 1m0s 0.6")
	checkApps(t, c.URLs, map[string][]string{
		"'web':{'hosts':['a','b'],'paths':['=/x/']}": {"https://a/x", "https://b/x"}, "'web':{'hosts':['a'],'tls':'off'}": {"http://a:443"},
	})
	equal(t, "keep", []time.Duration{Assets{}.KeepTime(), Assets{Keep: -1}.KeepTime(), Assets{Keep: 1.5}.KeepTime()},
		[]time.Duration{24 * time.Hour, 0, 1500 * time.Millisecond})
	checkApps(t, App.KeepsAssets, map[string]bool{
		"'bundle':{'name':'n'},'web':{'hosts':['a']}": true, "'bundle':{'name':'n'}": false, "'web':{'hosts':['a']}": false,
		"'bundle':{'name':'n'},'web':{'hosts':['a'],'assets':{'keep_seconds':-1}}": false,
	})
	old := Bundle{Name: "n", Project: "p", SharedPaths: []string{"a", "b/c", "d", "e"}}
	equal(t, "shared", old.WithSharedPaths(Bundle{Project: "p", SharedPaths: []string{"a/x", "b", "d"}}).SharedPaths,
		[]string{"d", "e", "a/x", "b"})
	equal(t, "other project", old.WithSharedPaths(Bundle{Project: "q", SharedPaths: []string{"x"}}).SharedPaths,
		[]string{"a", "b/c", "d", "e"})
	for p, want := range map[string]bool{"a/b.db": true, ".env": true, ".cache": false, "a.d/b": false} {
		equal(t, p, LooksLikeFile(p), want)
	}
	equal(t, "tail", Tail(append(numbered("%d", 11), " ")), numbered("%d", 11)[1:])
	equal(t, "long line", Tail([]string{"x" + strings.Repeat("ü", 200)}), []string{"x" + strings.Repeat("ü", 126) + "..."})
}

func TestSnapshotLeavesOutOpenDeployments(t *testing.T) {
	at := func(release uint64) App {
		return App{Standing: Standing{Release: release, Project: "p", Step: Step{State: Done}}}
	}
	c := &Cluster{
		Apps: NewApps(map[string]App{"a": at(3), "new": at(1), "b": at(7)}), Projects: map[string]Project{"p": {}},
		History:  map[string][]Past{"a": {{App: at(1)}, {App: at(2)}}},
		Settings: map[string]string{"drain/h": Drained, SettingIdle: "1s"},
		Deployments: []Deployment{
			{Project: "p", State: Running, Items: []Item{{App: "a", Condition: Serving, State: Done, Before: new(at(2))}, {App: "new"}}},
			{State: Running, Items: []Item{{App: "b", Condition: Serving, State: Running, Want: new(at(7)), Before: new(at(6))}}},
		},
	}
	equal(t, "settled", c.Settled(), &Cluster{Apps: NewApps(map[string]App{"a": at(2), "b": at(7)}),
		History: map[string][]Past{"a": {{App: at(1)}}}, Settings: map[string]string{SettingIdle: "1s"}})
	bare := c.WithoutDeployments()
	equal(t, "app", bare.Apps.Get("a").Standing, Standing{Release: 2})
	equal(t, "history", bare.History["a"][0].App.Standing, Standing{Release: 1})
	equal(t, "still drained", c.IsDrained("h"), true)
	equal(t, "pending", c.PendingVersions("b"), []App{at(7), at(6)})
}

func TestSelectionFollowsChanges(t *testing.T) {
	var s Selection
	var apps Apps
	for i, tt := range []struct {
		app     string
		workers int // negative to delete it
		want    string
	}{{"b", 1, "b"}, {"a", 1, "a b"}, {"c", 0, "a b"}, {"b", 0, "a"}, {"b", 1, "a b"}, {"a", -1, "b"}} {
		if apps = apps.With(tt.app, App{Workers: tt.workers, Standing: Standing{Modified: uint64(i + 1)}}); tt.workers < 0 {
			apps = apps.Without(tt.app)
		}
		tested := 0
		got := s.Filter(&Cluster{Apps: apps}, func(_ *Cluster, a App) bool { tested++; return a.Workers > 0 })
		equal(t, "selected", strings.Join(got, " "), tt.want)
		equal(t, "only the changed app is tested", tested <= 1, true)
	}
}

func TestPasswordsAreSecrets(t *testing.T) {
	a := fullApp(1)
	equal(t, "secrets", a.Secrets(), map[string]string{"k": "x", "=k": "x", "k=k": "x"})
	equal(t, "masked", a.Masked().Secrets(), map[string]string{"k": Masked, "=k": Masked, "k=k": Masked})
	equal(t, "the original", Diff(a, fullApp(1)), nil)
	a.Keep([]string{"k", "k=k"})
	equal(t, "kept", a.Secrets(), map[string]string{"k": Masked, "=k": "x", "k=k": Masked})
	a.Web.Rules.Users["k"] = "$2y$x"
	equal(t, "hashed but for a location", a.Web.Hashed(), false)
	a.Web.Locations["k"].Users["k"] = "{SHA}x"
	equal(t, "hashed", a.Web.Hashed(), true)
}

func TestLookingUpProjectsAndReleases(t *testing.T) {
	c := &Cluster{Apps: NewApps(map[string]App{
		"a": appOf(t, "'created':3,'project':'p'"), "b": appOf(t, "'created':2,'bundle':{'project':'p'}"),
		"c": appOf(t, "'project':'q','bundle':{'project':'p'}"), "d": {},
	}), History: map[string][]Past{"a": {{Node: "old"}, {Node: "new"}, {Refused: "broken"}}}}
	equal(t, "apps of a project", c.AppsOf("p"), []App{c.Apps.Get("b"), c.Apps.Get("a")})
	equal(t, "apps of no project", c.AppsOf(""), nil)
	past, _ := c.Served("a")
	equal(t, "last release that served", past.Node, "new")
	c.Deployments = []Deployment{{State: Running, Items: []Item{{App: "a", State: Done}}}}
	_, locked := c.Deploying("a")
	equal(t, "a finished app that cannot go back is locked", locked, false)
}

func TestWhatADeploymentHolds(t *testing.T) {
	old := &App{Dir: "/a"}
	equal(t, "makes a release", []bool{
		Item{Want: old}.MakesRelease(), Item{Want: old, Before: old, Renew: true}.MakesRelease(),
		Item{Want: &App{Dir: "/b"}, Before: old}.MakesRelease(), Item{Want: &App{Dir: "/a", Workers: 2}, Before: old}.MakesRelease(),
	}, []bool{true, true, true, false})
	c := &Cluster{Deployments: []Deployment{{ID: 1, Project: "p", State: Done}, {ID: 2, State: Running},
		{ID: 3, Project: "p", State: Running, Items: []Item{{App: "a", Condition: Broken}}}}}
	for project, want := range map[string]uint64{"p": 3, "": 0, "q": 0} {
		d, _ := c.DeployingProject(project)
		equal(t, "deployment of "+project, d.ID, want)
	}
	equal(t, "goes back although nothing served", c.Deployments[2].IsAtomic(), false)
	equal(t, "runs", []bool{RoleStep.RunsStep(), RoleUntriedStep.RunsStep(), RoleIdleStep.RunsStep()}, []bool{true, true, false})
	equal(t, "a share makes a canary", Rollout{Stable: 1, Share: 5}.HasCanary(), true)
}

func TestNamesThatOnlyBeginAlike(t *testing.T) {
	for host, want := range map[string]bool{"x.a.test": true, "y.x.a.test": true, "a.test": false, "xa.test": false} {
		equal(t, host, []bool{HostCovers("*.a.test", host), HostCovers("a.test", host)}, []bool{want, host == "a.test"})
	}
	equal(t, "wildcard", Wildcard("y.x.a.test"), "*.x.a.test")
	old := Bundle{Name: "n", Project: "p", SharedPaths: []string{"data", "up2"}}
	equal(t, "shared", old.WithSharedPaths(Bundle{Project: "p", SharedPaths: []string{"data2", "up"}}).SharedPaths,
		[]string{"data", "up2", "data2", "up"})
	old.WithSharedPaths(Bundle{Project: "p", SharedPaths: []string{"data/x"}})
	equal(t, "the former release", old.SharedPaths, []string{"data", "up2"})
	for to, want := range map[string]bool{"/blog2/*": false, "/blog/new": true, "/blog?x": true, "https://A.test:1/blog": true} {
		equal(t, "loop to "+to, Web{Hosts: []string{"a.test"}}.isRedirectLoop(Redirect{From: "/blog/*", To: to}), want)
	}
}

func TestPasswordOfAFileServerBecomesSecret(t *testing.T) {
	plain := App{Env: map[string]string{BasicAuthPassword: "p"}}
	got := plain.MovePasswordToSecrets()
	equal(t, "env, secret, original", []string{got.Env[BasicAuthPassword], got.Secrets()[BasicAuthPassword], plain.Env[BasicAuthPassword]},
		[]string{"", "p", "p"})
	got.Env[BasicAuthPassword] = "other"
	equal(t, "the secret wins", got.MovePasswordToSecrets().Variable(BasicAuthPassword), "p")
}
