package tasks

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers"
	"meshnode/node/workers/delivery"
	"meshnode/store/spec"
)

func newRunner(t *testing.T) *Runner {
	t.Helper()
	dir, view, log := t.TempDir(), &cluster.View{Node: "h1", ID: "h1-1"}, hclog.NewNullLogger()
	files, err := delivery.Open(delivery.Options{Folder: dir, Cluster: view, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = files.Data.Close() })
	counts, err := metrics.New(&metrics.Config{}, &metrics.BlackholeSink{})
	if err != nil {
		t.Fatal(err)
	}
	secrets := func(spec.App) ([]string, error) { return []string{"SECRET=open"}, nil }
	return New(Options{Folder: dir, Cluster: view, Logger: log, Metrics: counts,
		OpenSecrets: func(_ context.Context, app spec.App, _ bool) ([]string, error) { return secrets(app) },
		Workers:     workers.New(workers.Options{Cluster: view, Files: files, Data: files.Data, Secrets: secrets})})
}

func TestBuildRequestsStayInTheProject(t *testing.T) {
	r := newRunner(t)
	r.opts.ConfineBuild = func(context.Context, *api.BuildRequest) error { return nil }
	for i, change := range []func(*api.BuildRequest){
		func(in *api.BuildRequest) { in.Installs = []string{".."} }, func(in *api.BuildRequest) { in.Builds = []string{"/a"} },
		func(in *api.BuildRequest) { in.App.Bundle.Project = "" }, func(in *api.BuildRequest) { in.App.Bundle.Name = "x" },
	} {
		var in api.BuildRequest
		in.App.Bundle = spec.Bundle{Name: bundle.Name{1}.String(), Project: "shop"}
		change(&in)
		if _, err := r.acceptBuild(t.Context(), api.Request{}, in); api.CodeOf(err) != api.CodeInvalid {
			t.Errorf("case %d: got %v, want a refusal", i, err)
		}
	}
}

func TestBuildsTakeTurns(t *testing.T) {
	var out bytes.Buffer
	b := &build{Runner: newRunner(t), stdio: api.Stdio{Out: &out}}
	done, err := b.acquireBuildLock(t.Context())
	if err != nil || out.Len() > 0 {
		t.Fatalf("the first: %v, %q", err, &out)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := b.acquireBuildLock(ctx); !errors.Is(err, context.Canceled) || !strings.Contains(out.String(), "waiting") {
		t.Errorf("the second: got %v, %q; want it to wait", err, &out)
	}
	if done(); len(b.buildQueue.sem)+len(b.buildQueue.lock) > 0 {
		t.Error("a place is still taken")
	}
	for i := range maxBuilds + 1 {
		if _, err := b.tryAcquire(b.buildQueue.sem, "builds"); (err != nil) != (i == maxBuilds) {
			t.Errorf("build %d: got %v", i, err)
		}
	}
}

func TestWhatMakesAnotherBuild(t *testing.T) {
	seen := map[string]bool{}
	for i, change := range []func(*build){
		func(*build) {}, func(b *build) { b.request.App.Bundle.Name = "x" }, func(b *build) { b.request.App.Bundle.Build = "x" },
		func(b *build) { b.request.App.Process.User = "x" }, func(b *build) { b.request.App.Process.Group = "x" },
		func(b *build) { b.request.Installs = []string{"x"} }, func(b *build) { b.request.Builds = []string{"x"} },
		func(b *build) { b.request.Ignore = []string{"x"} }, func(b *build) { b.env = []string{"A=x"} },
	} {
		b := new(build)
		change(b)
		key := b.cacheKey()
		if b.env = append(b.env, "INVOCATION_ID=1", "JOURNAL_STREAM=2"); seen[key] || b.cacheKey() != key {
			t.Errorf("case %d: repeats a former build (%v), or depends on the run of the node", i, seen[key])
		}
		seen[key] = true
	}
}

func TestBuildEnvironment(t *testing.T) {
	b := &build{Runner: newRunner(t), ws: newWorkspace(t.TempDir(), "shop")}
	b.request.App = spec.App{Name: "web", Command: []string{"/opt/n/node"}, Env: map[string]string{"A": "/@release/a", "SECRET": "plain"}}
	if err := b.prepareEnvironment(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"A": b.ws.project + "/a", "SECRET": "open", "HOME": b.ws.home, "PATH": "/opt/n",
		"MESHNODE_NODE": "h1"} {
		if got, _, _ := strings.Cut(getEnv(b.env, name), ":"); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestOnlyCachesOutliveABuild(t *testing.T) {
	r := newRunner(t)
	files, w := r.opts.Workers.Files, newWorkspace(r.opts.Folder, "shop")
	sources, err := files.PackFolder(t.Context(),
		bundle.Source{Dir: writeFiles(t, t.TempDir(), map[string]string{manifestName: "{}", "ui/package.json": "{}"})})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.unpackSources(t.Context(), files, sources.Name, nil); err != nil {
		t.Fatal(err)
	}
	kept := map[string]bool{"node_modules/a": true, "ui/.next/cache/a": true, "ui/.next/a": false, "dist/a": false}
	for name := range kept {
		writeFiles(t, w.project, map[string]string{name: ""})
	}
	if err := w.cleanUp(false); err != nil || os.Mkdir(filepath.Join(w.project, "x"), 0o700) == nil {
		t.Errorf("the folder can be written between builds (%v)", err)
	}
	if _, err := w.unpackSources(t.Context(), files, sources.Name, nil); err != nil {
		t.Fatal(err)
	}
	for name, want := range kept {
		if got := pathExists(filepath.Join(w.project, name)); got != want {
			t.Errorf("%s: kept %v, want %v", name, got, want)
		}
	}
	if got := ListSources(r.opts.Folder); len(got) != 1 || got[0] != sources.Name {
		t.Errorf("got sources %v, want %v", got, sources.Name)
	}
	if err := w.cleanUp(true); err != nil || pathExists(w.dir) {
		t.Errorf("the workspace is not removed (%v)", err)
	}
}

func TestCommandRunsLikeAWorker(t *testing.T) {
	r := newRunner(t)
	app := spec.App{Name: "web", Command: []string{"x"}, Dir: t.TempDir(), Env: map[string]string{"A": "b"}}
	const show = `read -r line; echo "$line $A $SECRET $PWD ${PATH%%:*}"; echo e >&2; `
	for end, wantCode := range map[string]int{"exit 3": 3, "kill $$": 143} {
		p, err := r.prepareCommand(app, api.ExecRequest{Command: [][]byte{[]byte("sh"), []byte("-c"), []byte(show + end)}})
		if err != nil {
			t.Fatal(err)
		}
		var out, errs bytes.Buffer
		code, err := p.run(t.Context(), api.Stdio{In: strings.NewReader("in\n"), Out: &out, Err: &errs})
		want := "in b open " + app.Dir + " " + app.Dir + "/node_modules/.bin\n"
		if err != nil ||
			code != wantCode ||
			out.String() != want ||
			errs.String() != "e\n" {
			t.Errorf("got %d, %v, %q, %q; want %d, %q", code, err, &out, &errs, wantCode, want)
		}
	}
}

func TestInstallsThatDependOnSourcesAreRepeated(t *testing.T) {
	const script = `{"scripts": {"postinstall": "x"}}`
	for _, tt := range []struct {
		file, text, manager string
		want                bool
	}{{"binding.gyp", "", "npm", false}, {"ui/package.json", script, "npm", false}, {manifestName, script, "npm", true},
		{manifestName, `{"a": "file:a"}`, "pnpm", false}, {manifestName, `{"a": "file:a"}`, "npm", true}} {
		_, got, err := hashInstallInputs(writeFiles(t, t.TempDir(), map[string]string{tt.file: tt.text}), pkgManager{name: tt.manager})
		if err != nil || got != tt.want {
			t.Errorf("%+v: got reusable = %v, %v", tt, got, err)
		}
	}
}

func TestTerminalHasItsSizeAndHangsUp(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p := process{command: []string{"sh", "-c", "stty size; exec sleep 600"}, dir: t.TempDir(), env: os.Environ(),
		runID: newRunner(t).newRunID(), terminal: &api.WindowSize{Columns: 91, Rows: 37}}
	want := 128 + int(syscall.SIGHUP)
	probe := process{command: []string{"sh", "-c", "kill -HUP $$"}, dir: p.dir, env: p.env, runID: newRunner(t).newRunID()}
	if code, _ := probe.run(ctx, api.Stdio{Out: io.Discard, Err: io.Discard}); code == 0 {
		want = 128 + int(syscall.SIGKILL) // under nohup, children ignore the hangup
	}
	out := &lineWaiter{done: cancel}
	code, err := p.run(ctx, api.Stdio{Out: out})
	if code != want || !errors.Is(err, context.Canceled) || string(out.text) != "37 91\r\n" {
		t.Errorf("got %d, %v, %q; want %d after 37 91", code, err, out.text, want)
	}
}

// lineWaiter calls done when a whole line has been written.
type lineWaiter struct {
	text []byte
	done func()
}

func (w *lineWaiter) Write(p []byte) (int, error) {
	if w.text = append(w.text, p...); bytes.ContainsRune(p, '\n') {
		w.done()
	}
	return len(p), nil
}

func TestExecChoosesAServerThatRunsTheApp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRunner(t)
		st, err := clustertest.Open(t.Context(), t.TempDir(), "h1-1")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		r.opts.Cluster.Store = st
		r.opts.Gather = func(context.Context, api.Scope) map[string]api.LocalStatus {
			return map[string]api.LocalStatus{"h0": {}, "h1": {}, "h2": {}, "h3": {}}
		}
		for _, tt := range []struct{ placed, wanted, want, code string }{{"h0 h1", "", "h1", ""}, {"h0 h1", "h0", "h0", ""},
			{"h3 h2", "", "h2", ""}, {"h3 h2", "h3", "h3", ""}, {"h3 h2", "h1", "", api.CodeInvalid}, {"h9", "", "", api.CodeUnavailable}} {
			var app spec.App
			app.Placement.Total, app.Placed = 2, map[string]int{}
			for node := range strings.FieldsSeq(tt.placed) {
				app.Placed[node] = 1
			}
			if got, err := r.chooseServer(t.Context(), app, tt.wanted); got != tt.want || api.CodeOf(err) != tt.code {
				t.Errorf("%+v: got %q, %v", tt, got, err)
			}
		}
	})
}
