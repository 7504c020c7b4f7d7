package spec

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// fill sets every value reachable from v. It writes into existing slices and maps, to reveal shared memory.
func fill(v reflect.Value, n int) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), n)
		}
	case v.Kind() == reflect.Slice:
		if v.IsNil() {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		fill(v.Index(0), n)
	case v.Kind() == reflect.Map:
		if v.IsNil() {
			v.Set(reflect.MakeMap(v.Type()))
		}
		key, elem := reflect.ValueOf("k"), reflect.New(v.Type().Elem()).Elem()
		if old := v.MapIndex(key); old.IsValid() {
			elem.Set(old)
		}
		fill(elem, n)
		v.SetMapIndex(key, elem)
	case v.Kind() == reflect.String:
		v.SetString(strings.Repeat("x", n))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt() || v.CanUint() || v.CanFloat():
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	}
}

// eachField calls check with values of T in which one field is set, and with the path of that field.
func eachField[T any](check func(path string, v T)) {
	var walk func(typ reflect.Type, path string, index []int)
	walk = func(typ reflect.Type, path string, index []int) {
		for i := range typ.NumField() {
			f, at := typ.Field(i), append(slices.Clone(index), i)
			if f.IsExported() && f.Type.Kind() == reflect.Struct {
				walk(f.Type, path+f.Name+".", at)
			} else if f.IsExported() {
				var v T
				fill(reflect.ValueOf(&v).Elem().FieldByIndex(at), 1)
				check(path+f.Name, v)
			}
		}
	}
	walk(reflect.TypeFor[T](), "", nil)
}

func isUnder(path, prefixes string) bool {
	return slices.ContainsFunc(strings.Fields(prefixes), func(p string) bool { return path == p || strings.HasPrefix(path, p+".") })
}

func fullApp(n int) (a App) {
	fill(reflect.ValueOf(&a).Elem(), n)
	return a
}

func TestCopiesShareNoMemory(t *testing.T) {
	for name, clone := range map[string]func(App) App{
		"Clone": App.Clone, "WithDefaults": App.WithDefaults, "Moved": func(a App) App { return a.MovePaths("/a", "/b") },
	} {
		a := fullApp(1)
		b := clone(a)
		b.Order = a.Order // the defaults change it for a single worker
		equal(t, name, Diff(a, b), nil)
		fill(reflect.ValueOf(&b).Elem(), 2)
		equal(t, name+", after a change of the copy", Diff(fullApp(1), a), nil)
	}
}

func TestEveryFieldOfAnAppCounts(t *testing.T) {
	const noSetting = "Standing Bundle.Files Bundle.Bytes Bundle.Revision Bundle.By Bundle.Build Saved.Marks Process.AsRead "
	const noProcess = noSetting + "Workers Stopped Order Namespace Process.Environment Saved Brought Prefers " +
		"Balance Clients Web Placement Wave"
	const scaled = "Workers Stopped Care.Placement Standing.Learned Standing.Borrowed Standing.Placed Standing.Ran"
	eachField(func(path string, a App) {
		equal(t, path+" is taken by Scaled", !reflect.DeepEqual(App{}.Scaled(a), App{}), isUnder(path, scaled))
		path = strings.TrimPrefix(path, "Care.")
		base := App{Care: Care{Bundle: Bundle{Name: "n"}}} // the other fields of a bundle mean nothing without a name
		a.Bundle.Name += "n"
		equal(t, path+" keeps the process", base.SameProcess(a), isUnder(path, noProcess))
		if !isUnder(path, "Standing.Step Process.AsRead") {
			var back App
			text, err := json.Marshal(a)
			equal(t, path, err, nil)
			equal(t, path, json.Unmarshal(text, &back), nil)
			equal(t, path+" is stored", reflect.DeepEqual(back, a), true)
		}
		equal(t, path+" keeps the settings", base.SameSettings(a), isUnder(path, noSetting))
	})
	a := App{Order: OrderRestart, Saved: Saved{Overrides: []string{"a", "b"}}}
	equal(t, "a restart, flags in another order",
		a.SameSettings(App{Order: OrderStartFirst, Saved: Saved{Overrides: []string{"b", "a"}}}), true)
}

func TestHashCoversAllButTheIndex(t *testing.T) {
	eachField(func(path string, c Cluster) { equal(t, path, c.Hash() == new(Cluster).Hash(), path == "Index") })
}

func TestKeysThatNeedRequests(t *testing.T) {
	const without = "Protocol TLS Sticky OwnPortClosed OwnPortOpen Callers Assets.Keep"
	eachField(func(path string, w Web) {
		equal(t, path+" needs requests", len(w.HTTPOnlyKeys()) == 1, !isUnder(path, without))
		equal(t, path+" is a rule", w.HasRules(), isUnder(path, "Rules Locations Redirects"))
	})
	equal(t, "all keys", strings.Join(fullApp(1).Web.HTTPOnlyKeys(), " "), "hosts paths root max_body access_log rate_limit "+
		"maintenance_page compress cache response_timeout client_ca assets redirects headers request_headers "+
		"strip_path allow deny basic_auth error_pages locations")
	for path, want := range map[string]bool{"/a": false, "/*": false, "/a*": true, "=/a": true} {
		w := Web{Paths: []string{path}}
		equal(t, path, []bool{w.HasRules(), len(w.RuleKeys()) == 1}, []bool{want, want})
	}
}

func TestMovedReachesEveryPath(t *testing.T) {
	in := func(dir string) App {
		env := func() map[string]string { return map[string]string{"k": dir + "/k"} }
		a := App{Dir: dir, Command: []string{"--c=" + dir + "/x:" + dir, "/srv/app2", "/x/srv/app", "/srv/app.old"}, Env: env()}
		a.Process.SecretEnv, a.Service.Serves, a.Restart.Watch = env(), dir+"/check", []string{dir + "/src"}
		a.Logs = Logs{Out: dir + "/o", Err: dir + "/e", Both: dir + "/b"}
		a.Web = Web{Root: dir + "/r", Edge: Edge{MaintenancePage: dir + "/m"}, Assets: Assets{Folders: env()},
			Rules: Rules{ErrorPages: env()}, Locations: map[string]Location{"/a": {Rules: Rules{ErrorPages: env()}}}}
		return a
	}
	equal(t, "differences", Diff(in("/srv/app").MovePaths("/srv/app", InRelease), in(InRelease)), nil)
}

func TestOverrideTakesOnlyItsSetting(t *testing.T) {
	for key, want := range map[string]string{
		HostsOverride: "web.hosts", WorkersOverride: "workers", TotalOverride: "placement.total", PinnedOverride: "placement.pinned",
		ServersOverride: "placement.nodes placement.tags.k placement.zone", "env.k": "env.k process.secret_env.k", "env.other": "",
	} {
		for _, pair := range [][2]App{{{}, fullApp(1)}, {fullApp(1), {}}} {
			var got []string
			for _, d := range Diff(pair[0], pair[0].WithSetting(key, pair[1])) {
				got = append(got, d.Key)
			}
			equal(t, key, strings.Join(got, " "), want)
		}
	}
	equal(t, "a new value", fullApp(1).WithSetting("env.k", fullApp(2)).Env["k"], "xx")
	a := App{}.WithStage("qa").WithStage("qb").WithOverride("a", true).WithOverride("b", true).WithOverride("a", true)
	equal(t, "without one", a.WithOverride("b", false).Overrides, []string{"a"})
	equal(t, "marks", a.Saved, Saved{Stage: "qa", Overrides: []string{"b", "a"}})
	equal(t, "no stage", App{}.WithStage("").IsStaged(), false)
}
