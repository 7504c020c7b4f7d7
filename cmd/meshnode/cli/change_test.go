package cli

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func working(node string, ready, want int) api.NodeProgress {
	return api.NodeProgress{Node: node, Ready: ready, Want: want, Release: 2, State: api.StateWorking}
}

func done(node string, n int) api.NodeProgress {
	return api.NodeProgress{Node: node, Ready: n, Want: n, Release: 3, State: api.StateDone}
}

func TestChanges(t *testing.T) {
	for _, c := range []struct{ line, asked, out string }{
		{"reload api", "reload api", "api: release 3 runs, 8 of 8 workers ready on 1 node\n"},
		{"restart api", "reload api stop-first", "api: release 3 runs, 8 of 8 workers ready on 1 node\n"},
		{"scale api 4", "scale api 4", "api: release 3 runs, 8 of 8 workers ready on 1 node\n"},
		{"scale api +2", "scale api +2", "api: release 3 runs, 8 of 8 workers ready on 1 node\n"},
		{"scale api -2", "scale api -2", "api: release 3 runs, 8 of 8 workers ready on 1 node\n"},
		{"scale api MAX", "scale api max", "api: release 3 runs, 8 of 8 workers ready on 1 node\n"},
		{"rollback api", "rollback api 0", "api: release 3 runs, 8 of 8 workers ready on 1 node\n"},
		{"rollback api 2", "rollback api 2", "api: release 3 runs, 8 of 8 workers ready on 1 node\n"},
		{"stop api", "stop api", "api: stopped; start it again with: meshnode start api\n"},
		{"stop --watch api", "stop api", "api: stopped; start it again with: meshnode start api\n"},
		{"rm api", "delete api", "api: deleted\n"},
		{"del -detach api", "delete api", "api: the change is on its way; look with: meshnode describe api\n"},
	} {
		f := &fakeNode{progress: []api.Progress{{Done: true, Nodes: []api.NodeProgress{done("a", 8)}}}}
		term := online(t, f)
		progress := "api on a: done, 8 of 8 workers ready\n"
		if strings.Contains(c.line, "-detach") {
			progress = ""
		}
		term.expect(t, c.line, exitDone, c.out, progress)
		if d := cmp.Diff([]string{c.asked}, f.asked); d != "" {
			t.Errorf("%s: asked %s", c.line, d)
		}
	}
}

func TestProgressIsShownOncePerStep(t *testing.T) {
	f := &fakeNode{progress: []api.Progress{
		{Nodes: []api.NodeProgress{working("a", 0, 2), working("b", 0, 1)}},
		{Nodes: []api.NodeProgress{working("a", 0, 2), working("b", 0, 1)}},
		{Nodes: []api.NodeProgress{working("a", 1, 2), done("b", 1)}},
		{Done: true, Nodes: []api.NodeProgress{done("a", 2), done("b", 1)}},
	}}
	online(t, f).expect(t, "reload api", exitDone, "api: release 3 runs, 3 of 3 workers ready on 2 nodes\n", strings.Join([]string{
		"api on a: 0 of 2 workers ready", "api on b: 0 of 1 worker ready", "api on a: 1 of 2 workers ready", "api on b: done, 1 of 1 worker ready",
		"api on a: done, 2 of 2 workers ready", "",
	}, "\n"))
}

// Workers that crash again and again are reported once, not once for each attempt.
func TestCrashesAreShownOnce(t *testing.T) {
	failed := api.NodeProgress{Node: "a", State: api.StateFailed, Want: 2, Error: "exited with code 1"}
	f := &fakeNode{progress: []api.Progress{
		{Nodes: []api.NodeProgress{working("a", 0, 2)}}, {Nodes: []api.NodeProgress{failed}},
		{Nodes: []api.NodeProgress{working("a", 0, 2)}}, {Done: true, Nodes: []api.NodeProgress{failed}},
	}}
	online(t, f).expect(t, "reload api", exitFailed, "", "api on a: 0 of 2 workers ready\napi on a: failed: exited with code 1\n"+
		"meshnode: api: does not run (a: exited with code 1); look with: meshnode logs api\n")
}

// Where workers run once in the cluster, they are given out a moment after the change.
func TestServersWithoutWorkersAreShownLast(t *testing.T) {
	f := &fakeNode{progress: []api.Progress{
		{Nodes: []api.NodeProgress{done("a", 0), done("b", 0)}},
		{Nodes: []api.NodeProgress{working("a", 0, 1), done("b", 0)}},
		{Done: true, Nodes: []api.NodeProgress{done("a", 1), done("b", 0)}},
	}}
	online(t, f).expect(t, "reload api", exitDone, "api: release 3 runs, 1 of 1 worker ready on 1 node\n",
		"api on a: 0 of 1 worker ready\napi on a: done, 1 of 1 worker ready\napi on b: done, no worker runs\n")
}

func TestStopShowsDraining(t *testing.T) {
	f := &fakeNode{progress: []api.Progress{
		{Nodes: []api.NodeProgress{working("a", 0, 0)}},
		{Done: true, Nodes: []api.NodeProgress{done("a", 0)}},
	}}
	online(t, f).expect(t, "stop api", exitDone, "api: stopped; start it again with: meshnode start api\n",
		"api on a: its workers finish their connections and stop\napi on a: done, no worker runs\n")
}

func TestBadEnds(t *testing.T) {
	for _, c := range []struct {
		name    string
		node    api.NodeProgress
		code    int
		outcome string
		says    string
	}{
		{"rolled back", api.NodeProgress{Node: "b", Want: 1, Release: 2, State: api.StateFailed, Error: "not ready within 30s"},
			exitRefused, rollout.RolledBack,
			"api on b: failed: not ready within 30s\nmeshnode: api: release 3 is refused, release 2 goes on (b: not ready within 30s)\n"},
		{"nothing runs", api.NodeProgress{Node: "b", Want: 1, State: api.StateFailed, Error: "exit code 1"}, exitFailed, rollout.Failed,
			"api on b: failed: exit code 1\nmeshnode: api: does not run (b: exit code 1); look with: meshnode logs api\n"},
		{"no reason", api.NodeProgress{Node: "b", Release: 3, State: api.StateFailed}, exitFailed, rollout.Failed,
			"api on b: failed: no reason is known; look with: meshnode logs\nmeshnode: api: does not run (b: no reason is known; look with: meshnode logs); look with: meshnode logs api\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			term := online(t, &fakeNode{progress: []api.Progress{{Done: true, Nodes: []api.NodeProgress{c.node}}}})
			term.expect(t, "reload api", c.code, "", c.says)
			term.run(t, "reload api -json")
			var got []rollout.Outcome
			if err := json.Unmarshal(term.out.Bytes(), &got); err != nil || len(got) != 1 || got[0].Outcome != c.outcome || got[0].Error == "" {
				t.Errorf("%v %+v", err, got)
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		err     *api.Error
		code    int
		outcome string
	}{
		{api.Errorf(api.CodeNoQuorum, "bring back web-2", "there is no quorum"), exitRefused, rollout.Refused},
		{api.Errorf(api.CodeConflict, "try again", "api has changed in between"), exitRefused, rollout.Refused},
		{api.Errorf(api.CodeInvalid, "", "that is too much"), exitRefused, rollout.Refused},
		{api.Errorf(api.CodeNotFound, "", "there is no app \"api\""), exitFailed, rollout.Failed},
		{api.Errorf(api.CodeUnavailable, "try again", "this node is stopping"), exitFailed, rollout.Failed},
		{api.Errorf(api.CodeNotLeader, "try again", "the leader is changing"), exitFailed, rollout.Failed},
		{api.Errorf(api.CodeFailed, "", "disk full"), exitFailed, rollout.Failed},
	} {
		term := online(t, &fakeNode{fail: c.err})
		term.expect(t, "scale api 4", c.code, "", "meshnode: "+c.err.Error()+"\n")
		term.run(t, "scale api 4 -json")
		var got []rollout.Outcome
		if err := json.Unmarshal(term.out.Bytes(), &got); err != nil || len(got) != 1 || got[0].Outcome != c.outcome || got[0].Error != c.err.Error() {
			t.Errorf("%v: %v %+v", c.err, err, got)
		}
	}
}

func TestAllAndMany(t *testing.T) {
	f := example()
	term := online(t, f)
	term.expect(t, "stop all", exitDone,
		"api: stopped; start it again with: meshnode start api\nmailer: stopped; start it again with: meshnode start mailer\n", "")
	term.run(t, "delete api mailer")
	if d := cmp.Diff([]string{"stop api", "stop mailer", "delete api", "delete mailer"}, f.asked); d != "" {
		t.Error(d)
	}
}

func TestChangeAsJSON(t *testing.T) {
	f := &fakeNode{progress: []api.Progress{{Done: true, Nodes: []api.NodeProgress{done("a", 2)}}}}
	term := online(t, f)
	term.run(t, "reload api -json")
	golden(t, "reload-json", term.out.String())
	term.run(t, "reload api -json -detach")
	golden(t, "reload-json-detach", term.out.String())
}

func TestWaitIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeNode{progress: []api.Progress{{Nodes: []api.NodeProgress{working("a", 0, 2)}}}}
		pipedTerminal(t, f.routes()...).expect(t, "reload api -wait 50ms", exitFailed, "", "api on a: 0 of 2 workers ready\n"+
			"meshnode: api: not done after 50ms, the change goes on; look with: meshnode describe api\n")
	})
}

func TestInterrupt(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	f := &fakeNode{progress: []api.Progress{{Nodes: []api.NodeProgress{working("a", 0, 2)}}}}
	f.looked = func() {
		if f.looks == 2 {
			cancel()
		}
	}
	term := online(t, f)
	if code := term.execute(ctx, []string{"reload", "api", "web"}); code != exitFailed {
		t.Errorf("exit code %d", code)
	}
	want := "api on a: 0 of 2 workers ready\nmeshnode: api: not waiting any longer, the change goes on; look with: meshnode describe api\n"
	if d := cmp.Diff(want, term.errs.String()); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"reload api"}, f.asked); d != "" {
		t.Error("went on with the next app: " + d)
	}
}

func TestParseScale(t *testing.T) {
	for word, want := range map[string]string{"4": "4", "+4": "+4", "-4": "-4", "max": "max", "Max": "max", "004": "4", "1024": "1024",
		"1": "1", "+1": "+1", "-1": "-1"} {
		if got, err := parseScale(word); got != want || err != nil {
			t.Errorf("%q: %q, %v", word, got, err)
		}
	}
	for _, word := range []string{"", "x", "4.5", "0", "-0", "+0", "1025", "-1025", "++1"} {
		if got, err := parseScale(word); err == nil {
			t.Errorf("%q: no error but %q", word, got)
		}
	}
}

func TestRefusedRelease(t *testing.T) {
	waits := api.NodeProgress{Node: "b", Ready: 2, Want: 2, Release: 2, State: api.StateWaiting}
	back := api.NodeProgress{Node: "a", Ready: 2, Want: 2, Release: 2, State: api.StateDone}
	refusal := &api.Refusal{Release: 3, Kept: 2, Node: "a", Reason: "exited with code 1", Tail: []string{"Error: boom", "    at main"}}
	steps := []api.Progress{
		{Nodes: []api.NodeProgress{working("a", 1, 2), waits}},
		{Refused: refusal, Nodes: []api.NodeProgress{working("a", 1, 2)}},
		{Refused: refusal, Done: true, Nodes: []api.NodeProgress{back}},
	}
	term := online(t, &fakeNode{progress: steps})
	term.expect(t, "reload api", exitRefused, "", strings.Join([]string{
		"api on a: 1 of 2 workers ready", "api on a: release 2, 1 of 2 workers ready", "api on a: release 2, done, 2 of 2 workers ready",
		"api: the last lines of its worker on a:", "  Error: boom", "      at main",
		"meshnode: api: release 3 is refused, release 2 goes on everywhere (a: exited with code 1)", "",
	}, "\n"))
	term = online(t, &fakeNode{progress: steps[2:]})
	term.run(t, "reload api -json")
	var got []rollout.Outcome
	if err := json.Unmarshal(term.out.Bytes(), &got); err != nil || got[0].Outcome != rollout.RolledBack ||
		cmp.Diff(refusal, got[0].Refused) != "" {
		t.Errorf("%v %+v", err, got)
	}
}

func TestScaleDoesNotWaitForARollout(t *testing.T) {
	f := &fakeNode{progress: []api.Progress{{Done: true, Nodes: []api.NodeProgress{done("a", 2)}}}}
	term := online(t, f)
	term.run(t, "scale api 2")
	term.run(t, "reload api")
	if d := cmp.Diff([]uint64{0, 3}, f.waited); d != "" {
		t.Errorf("releases waited for (-want +got):\n%s", d)
	}
}

// Files are not kept: who rolls back must hear whether anything but them could come back.
func TestRollbackSaysWhatCameBack(t *testing.T) {
	for _, c := range []struct {
		name     string
		releases []api.Release
		says     string
	}{
		{"variables", []api.Release{{Release: 3, Changed: []string{"env.V"}, Same: 1}},
			"api: release 3 has the settings of release 1; files in place are not restored\n"},
		{"files alone", []api.Release{{Release: 3}}, "api: release 3 has the same settings as the previous one, " +
			"and runs the files now on the servers; for older code, restore the files, then: meshnode reload api\n"},
		{"a rollout is taken back", []api.Release{{Release: 4}, {Release: 3}}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := &fakeNode{apps: map[string]api.Description{"api": {App: spec.App{Listen: []string{":80"}}}}, releases: c.releases, progress: []api.Progress{{Done: true, Nodes: []api.NodeProgress{done("a", 1)}}}}
			online(t, f).expect(t, "rollback api", exitDone, "api: release 3 runs, 1 of 1 worker ready on 1 node\n", c.says+"api on a: done, 1 of 1 worker ready\n")
		})
	}
}

// After a release was refused its files are still there: the verb says so behind the refusal.
func TestRefusalRemindsOfTheFiles(t *testing.T) {
	lies := api.Warning{App: "api", What: "api: the files of release 3 lie on the disk", Remedy: "put the former files back"}
	p := api.Progress{Done: true, Refused: &api.Refusal{Release: 3, Kept: 2, Reason: "no database"}, Nodes: []api.NodeProgress{done("a", 1)}}
	term := online(t, &fakeNode{progress: []api.Progress{p}, apps: map[string]api.Description{"api": {Warnings: []api.Warning{lies}}}})
	term.run(t, "reload api")
	if want := "meshnode: api: release 3 is refused, release 2 goes on everywhere (no database)\nWarnings:\n  " + lies.What + "\n    -> " + lies.Remedy + "\n"; !strings.HasSuffix(term.errs.String(), want) {
		t.Errorf("it says\n%s\nand should end with\n%s", term.errs.String(), want)
	}
}

// An app that does not run is a failure, also where its file has not changed.
func TestUnchangedAndBroken(t *testing.T) {
	term, f := cluster(t, func(term *terminal) []spec.App { return []spec.App{apiApp(term)} })
	f.progress = []api.Progress{{Done: true,
		Nodes: []api.NodeProgress{{Node: "a", Want: 2, State: api.StateFailed, Error: "exited with code 1"}}}}
	for _, verb := range []string{"apply", "start"} {
		if code := term.run(t, verb+" eco.json -only api"); code != exitFailed ||
			!strings.Contains(term.errs.String(), "api: does not run (a: exited with code 1)") {
			t.Errorf("%s: exit code %d\n%s%s", verb, code, term.out, term.errs)
		}
	}
}
