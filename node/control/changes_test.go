package control

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/node/control/audit"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func TestStartStopDelete(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		ctx, web, app := t.Context(), api.Request{App: "web"}, newApp("web", "one")
		check := func(got api.Change, err error, want api.Change) {
			t.Helper()
			must(t, err)
			want.App, want.Index = "web", f.cluster.State().Index
			equal(t, "change", got, want)
		}
		got, err := f.createOrReplace(ctx, api.StartRequest{App: app})
		check(got, err, api.Change{Release: 1, Alone: true, Goal: api.GoalStarted})
		equal(t, "time of the release", f.app("web").Since, time.Now().Unix())
		wantError(t, errorOf(f.createOrReplace(ctx, api.StartRequest{App: app})), api.CodeConflict, "exists already")

		stale := f.app("web")
		app.Workers = 3
		got, err = f.createOrReplace(ctx, api.StartRequest{App: app, Replace: true})
		check(got, err, api.Change{Release: 1, Goal: api.GoalStarted})
		wantError(t, errorOf(f.createOrReplace(ctx, api.StartRequest{App: stale, Replace: true})), api.CodeConflict, "somebody else")

		got, err = f.handleStop(ctx, web, api.None{})
		check(got, err, api.Change{Release: 1, Goal: api.GoalStopped})
		equal(t, "stopped", f.app("web").Stopped, true)
		got, err = f.createOrReplace(ctx, api.StartRequest{App: app, Replace: true})
		check(got, err, api.Change{Release: 1, Alone: true, Goal: api.GoalStarted})

		wantError(t, errorOf(f.handleStop(ctx, api.Request{App: "wep"}, api.None{})), api.CodeNotFound, `did you mean "web"`)
		got, err = f.handleDelete(ctx, web, api.None{})
		check(got, err, api.Change{Goal: api.GoalDeleted})
		wantError(t, errorOf(f.handleDelete(ctx, web, api.None{})), api.CodeNotFound, "meshnode list")
		wantError(t, checkAppExists(f.cluster.State(), "web"), api.CodeNotFound, "web")
		must(t, checkAppExists(f.cluster.State(), ""))

		app.Dir = filepath.Join(t.TempDir(), "missing")
		wantError(t, errorOf(f.createOrReplace(ctx, api.StartRequest{App: app})), api.CodeInvalid, "is not on the server h2")
		wantError(t, errorOf(f.createOrReplace(ctx, api.StartRequest{App: spec.App{Name: "web", Dir: "/"}})), api.CodeInvalid, "command")
		app.Dir, app.Stopped = "/", true
		got, err = f.createOrReplace(ctx, api.StartRequest{App: app})
		check(got, err, api.Change{Release: f.app("web").Release, Goal: api.GoalStopped})
	})
}

func TestScaleChangesWorkersOrTotal(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		queue := newApp("queue", "one")
		queue.Placement.Total = 2
		f.put(queue, false)
		web := newApp("web", "one")
		web.Workers = 0
		f.put(web, false)
		scale := func(app, to string) error {
			return errorOf(f.handleScale(t.Context(), api.Request{App: app}, api.ScaleRequest{Workers: to}))
		}
		must(t, scale("web", "+1"))
		must(t, scale("queue", "+1"))
		wantError(t, scale("queue", "max"), api.CodeInvalid, "3 workers in the whole cluster")
		wantError(t, scale("web", "-5"), api.CodeInvalid, "meshnode stop")
		equal(t, "workers, total", []int{f.app("web").Workers, f.app("queue").Placement.Total}, []int{5, 3})
		equal(t, "releases", []uint64{f.app("web").Release, f.app("queue").Release}, []uint64{1, 1})
	})
}

func TestUpdateRetriesAfterConflict(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		rival := newApp("web", "one")
		f.put(rival, false)
		_, err := f.updateApp(t.Context(), "web", func(a *spec.App) (bool, error) {
			if a.Stopped = true; rival.Workers != 7 {
				rival.Workers = 7
				f.put(rival, false)
			}
			return false, nil
		})
		if got := f.app("web"); err != nil || !got.Stopped || got.Workers != 7 {
			t.Errorf("got stopped %v, %d workers, %v; want both changes", got.Stopped, got.Workers, err)
		}
	})
}

func TestCanaryServers(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		app := newApp("web", "one")
		wantError(t, errorOf(f.planCanary(app, api.StartRequest{Canary: 1})), api.CodeInvalid, "several servers")
		f.setOthers(member("a", mesh.Alive))
		must(t, errorOf(f.planCanary(app, api.StartRequest{Canary: 1})))
		f.setOthers(member("a", mesh.Alive), member("b", mesh.Alive), member("c", mesh.Alive), member("d", mesh.Failed))
		for _, c := range []struct{ canary, share, want int }{{0, 0, 0}, {3, 0, 3}, {9, 0, 4}, {0, 1, 1}, {0, 50, 2}, {0, 74, 2}} {
			if got, err := f.planCanary(app, api.StartRequest{Canary: c.canary, Share: c.share}); got != c.want || err != nil {
				t.Errorf("%+v: got %d, %v", c, got, err)
			}
		}
		app.Placement.Total = 1
		wantError(t, errorOf(f.planCanary(app, api.StartRequest{Canary: 1})), api.CodeInvalid, "several servers")
	})
}

func TestOpenRolloutIsPromotedOrTakenBack(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		ctx, web := t.Context(), api.Request{App: "web"}
		rollback := func(release uint64) (api.Change, error) {
			return f.rollback(ctx, web, api.RollbackRequest{Release: release})
		}
		wantError(t, errorOf(rollback(0)), api.CodeNotFound, "web")
		wantError(t, errorOf(f.promote(ctx, web, api.None{})), api.CodeNotFound, "web")
		f.put(newApp("web", "one"), false)
		wantError(t, errorOf(rollback(0)), api.CodeInvalid, "no previous release")
		wantError(t, errorOf(rollback(1)), api.CodeInvalid, "is the current one")
		wantError(t, errorOf(rollback(9)), api.CodeInvalid, "has no release 9")
		for _, release := range []uint64{0, 1} {
			f.commit(fsm.Command{Put: &fsm.Put{App: newApp("web", "two"), PrevModified: fsm.Any, Serves: true, Hold: 1, Time: 1}})
			equal(t, "is changing", isChanging(f.cluster.State(), "web"), true)
			wantError(t, errorOf(f.handleReload(ctx, web, api.ReloadRequest{})), api.CodeConflict, "no node has it yet")
			wantError(t, errorOf(f.createOrReplace(ctx, api.StartRequest{App: newApp("web", "x"), Replace: true})), api.CodeConflict,
				"no node has")
			must(t, errorOf(f.promote(ctx, web, api.None{})))
			wantError(t, errorOf(f.promote(ctx, web, api.None{})), api.CodeInvalid, "web has no canary to promote")

			f.setOthers(member("a", mesh.Alive), member("b", mesh.Failed))
			f.everywhere(ctx, api.Change{App: "web", Release: f.app("web").Release})
			equal(t, "servers that have their turn", f.app("web").Rollout.Nodes, []string{"a", "h2"})
			got, err := rollback(release)
			must(t, err)
			equal(t, "change", got, api.Change{App: "web", Index: f.cluster.State().Index, Release: 1})
			equal(t, "command", f.app("web").Command, []string{"one"})
		}
	})
}

func TestReleasesAreListedNewestFirst(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		for _, command := range []string{"one", "two", "one"} {
			if f.put(newApp("web", command), true); f.app("web").Rollout.Open() {
				f.commit(fsm.Command{Advance: &fsm.Advance{App: "web", Release: f.app("web").Release, Done: true}})
			}
		}
		f.put(newApp("web", "bad"), true)
		f.commit(fsm.Command{Refuse: &fsm.Refuse{App: "web", Release: 4, Why: "it fails", Node: "a", Tail: []string{"oops"}}})
		got, err := f.releases(t.Context(), api.Request{App: "web"}, api.None{})
		must(t, err)
		at, command := time.Unix(1000, 0), []string{"command"}
		equal(t, "releases", got, []api.Release{
			{Release: 4, Since: at, State: api.ReleaseRefused, Command: []string{"bad"}, Changed: command,
				Refusal: &api.Refusal{Release: 4, Kept: 3, Node: "a", Reason: "it fails", Tail: []string{"oops"}}},
			{Release: 3, Since: at, State: api.ReleaseServing, Command: []string{"one"}, Changed: command, Same: 1},
			{Release: 2, Since: at, State: api.ReleaseFormer, Command: []string{"two"}, Changed: command},
			{Release: 1, Since: at, State: api.ReleaseFormer, Command: []string{"one"}, Changed: []string{}},
		})
		must(t, errorOf(f.handleStop(t.Context(), api.Request{App: "web"}, api.None{})))
		got, err = f.releases(t.Context(), api.Request{App: "web"}, api.None{})
		must(t, err)
		equal(t, "states", []string{got[1].State, got[2].State}, []string{api.ReleaseStopped, api.ReleaseFormer})
	})
}

func TestOperatorCountsUntilReplacedRevokedOrExpired(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		ctx, r := t.Context(), &accessController{cluster: f.cluster, keys: f.keys}
		create := func(name string, ttl float64) (api.Operator, error) {
			return r.handleCreateOperator(ctx, api.Request{}, api.OperatorRequest{Name: name, Role: api.RoleViewer, TTL: ttl})
		}
		verify := func(o api.Operator) error {
			return r.checkOperator(ctx, api.Caller{Certificate: o.Name, Role: o.Role, Serial: o.Serial})
		}
		wantError(t, errorOf(create("bob", 0.5)), api.CodeInvalid, "valid for 1 second")
		wantError(t, errorOf(create("bob", spec.MaxOperatorSeconds+1)), api.CodeInvalid, "valid for 1 second")
		replaced, err := create("bob", 1)
		must(t, err)
		bob, err := create("bob", spec.MaxOperatorSeconds)
		must(t, err)
		ann, err := create("ann", 60)
		must(t, err)
		if ann.Bundle == "" || ann.Created.Unix() != time.Now().Unix() || ann.Expires.Sub(ann.Created) != time.Minute {
			t.Errorf("got %+v, want a bundle for one minute from now", ann)
		}
		must(t, verify(ann))
		wantError(t, verify(replaced), api.CodeForbidden, "revoked")
		wantError(t, verify(api.Operator{Name: "ann", Role: api.RoleAdmin, Serial: ann.Serial}), api.CodeForbidden, "revoked")
		ann.Bundle, bob.Bundle = "", ""
		list, err := r.handleOperators(ctx, api.Request{}, api.None{})
		must(t, err)
		equal(t, "operators", list, []api.Operator{ann, bob})

		advanceClock(time.Until(ann.Expires))
		wantError(t, verify(ann), api.CodeForbidden, "expired")
		list, err = r.handleOperators(ctx, api.Request{}, api.None{})
		must(t, err)
		equal(t, "operators", list, []api.Operator{bob})

		client := f.serve(r.routes())
		must(t, errorOf(api.Ask(ctx, client, api.OpRevokeOperator, api.None{}, "bob")))
		wantError(t, verify(bob), api.CodeForbidden, "revoked")
		wantError(t, errorOf(api.Ask(ctx, client, api.OpRevokeOperator, api.None{}, "bob")), api.CodeNotFound, "no operator")
		r.keys = nil
		wantError(t, errorOf(create("bob", 60)), api.CodeInvalid, "-insecure")
	})
}

func TestSetChecksItsValues(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		set := func(key, value string) error {
			return errorOf(f.view.handleSetSettings(t.Context(), api.Request{}, api.SetRequest{Values: map[string]string{key: value}}))
		}
		f.setOthers(mesh.Member{Name: "a", Addr: "192.0.2.1:7946", Status: mesh.Failed},
			mesh.Member{Name: "b", Addr: "192.0.2.2:7946", Status: mesh.Left})
		wantError(t, set(spec.DrainPrefix+"a", spec.Drained), api.CodeInvalid, "meshnode drain")
		wantError(t, set(spec.SettingAddress, "192.0.2.1"), api.CodeInvalid, "address of the server a")
		must(t, set(spec.SettingAddress, "192.0.2.2"))
		equal(t, "address", effectiveSettings(f.cluster.State())[spec.SettingAddress], "192.0.2.2")

		wantError(t, set(spec.SettingNotify, "no URL"), api.CodeInvalid, "")
		f.commit(fsm.Command{Secret: &fsm.Secret{Name: spec.NotifySecret, Text: f.keys.SealShared(spec.NotifySecret, "x"), Time: 1}})
		index := f.cluster.State().Index
		equal(t, "shown webhook", effectiveSettings(f.cluster.State())[spec.SettingNotify], spec.Masked)
		must(t, set(spec.SettingNotify, spec.Masked))
		equal(t, "index after setting the mask", f.cluster.State().Index, index)
	})
}

func TestRestoreRecordsKeepsWhatIsThere(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		r := f.newRecovery()
		restore := func(in api.RestoredRecords) error {
			return errorOf(r.handleRestoreRecords(t.Context(), api.Request{}, in))
		}
		first := spec.Secret{Text: f.keys.SealShared(spec.NotifySecret, "first"), Time: 5}
		for _, s := range []spec.Secret{first, {Text: f.keys.SealShared(spec.NotifySecret, "second"), Time: 6}} {
			must(t, restore(api.RestoredRecords{Secrets: map[string]spec.Secret{spec.NotifySecret: s}}))
		}
		got := f.cluster.State().Secrets[spec.NotifySecret]
		equal(t, "secret", spec.Secret{Text: got.Text, Time: got.Time}, first)
		wantError(t, restore(api.RestoredRecords{Secrets: map[string]spec.Secret{"other": first}}), api.CodeInvalid, "old cluster key")
		wantError(t, restore(api.RestoredRecords{Operators: map[string]spec.Operator{"ann": {}}}), api.CodeForbidden, "user of a server")
	})
}

func TestDrainedServer(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		db, self := newApp("db", "one"), f.newLocal()
		db.Placement = spec.Placement{Total: 1, Pinned: true}
		f.place(db, map[string]int{"h2": 1})
		f.put(newApp("web", "one"), false)
		db.Command = []string{"two"}
		must(t, f.checkNotDrained(db))
		f.commit(fsm.Command{Set: &fsm.Set{Values: map[string]string{spec.DrainPrefix + "h2": spec.Drained}}})
		equal(t, "warnings", summaries(self.drainWarnings()),
			[]string{"drained: h2 is drained, and runs no workers; db is pinned there and waits"})

		f.setOthers(member("a", mesh.Failed))
		next := newApp("web", "two")
		wantError(t, errorOf(f.createOrReplace(t.Context(), api.StartRequest{App: next, Replace: true})), api.CodeConflict, "h2 is drained")
		must(t, f.checkNotDrained(newApp("web", "one")))
		must(t, f.checkNotDrained(newApp("new", "one")))
		next.Stopped = true
		must(t, f.checkNotDrained(next))
		f.setOthers(member("z", mesh.Alive))
		must(t, f.checkNotDrained(newApp("web", "two")))
		wantError(t, f.checkNotDrained(db), api.CodeConflict, "h2 is drained")

		client := f.serve(f.routes())
		wantError(t, errorOf(api.Ask(t.Context(), client, api.OpDrain, api.DrainRequest{}, "typo")), api.CodeNotFound, "no server")
		must(t, errorOf(api.Ask(t.Context(), client, api.OpDrain, api.DrainRequest{Undo: true}, "h2")))
		equal(t, "warnings after undo", self.drainWarnings(), nil)
	})
}

func TestServerThatIsUpIsNotRemoved(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.setOthers(member("a", mesh.Suspect))
		client := f.serve(f.view.routes())
		wantError(t, errorOf(api.Ask(t.Context(), client, api.OpForceLeave, api.None{}, "a")), api.CodeConflict, "a is up")
		wantError(t, errorOf(api.Ask(t.Context(), client, api.OpForceLeave, api.None{}, "b")), api.CodeNotFound, "no server")
		wantError(t, errorOf(f.view.handleRemoveServer(t.Context(), api.Request{}, api.ForgetRequest{ID: "a-2"})),
			api.CodeConflict, "a is up")
		f.setOthers(member("h2", mesh.Failed))
		wantError(t, errorOf(f.view.handleRemoveServer(t.Context(), api.Request{}, api.ForgetRequest{ID: "a-2"})),
			api.CodeConflict, "too few")
	})
}

func TestAuditMergesCopiesOnce(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		dir := t.TempDir()
		r := audit.NewTrail(f.cluster, f.log, func(name string) string { return filepath.Join(dir, name) })
		defer r.Close()
		client := f.serve(append(r.PeerRoutes(), r.Route()))
		entry := func(node, app string, second int64) api.AuditEntry {
			return api.AuditEntry{Time: time.Unix(second, 0), Node: node, App: app, Outcome: api.OutcomeOK}
		}
		r.Record(entry("", "own", 3))
		for _, e := range []api.AuditEntry{entry("b", "y", 4), entry("a", "old", 1), entry("a", "x", 2), entry("b", "y", 4),
			entry("c", "z", 4), entry("h2", "own", 3)} {
			must(t, errorOf(api.Ask(t.Context(), client, api.OpCopyAudit, e)))
		}
		for want, q := range map[string]api.AuditQuery{"old x own y z": {Lines: 9}, "y z": {Lines: 2},
			"x own y z": {Lines: 9, Since: time.Unix(2, 0)}} {
			got, err := api.Ask(t.Context(), client, api.OpAudit, q)
			must(t, err)
			var names []string
			for _, e := range got.Entries {
				names = append(names, e.App)
			}
			equal(t, "entries", strings.Join(names, " "), want)
		}
	})
}
