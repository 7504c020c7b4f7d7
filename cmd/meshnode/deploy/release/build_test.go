package release

import (
	"context"
	"errors"
	"io"
	"maps"
	"strings"
	"testing"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

func TestNativeModulesDecideWhoBuilds(t *testing.T) {
	for _, tt := range []struct {
		build                   BuildHistory
		command                 string
		platform, node, program string
		noWorkers, wantOnServer bool
	}{
		{platform: "linux/amd64", node: "v22.1"},
		{platform: "linux/amd64", node: "v20.1", wantOnServer: true},
		{platform: "linux/amd64", node: "v20.1", program: "/opt/node"},
		{platform: "linux/arm64", wantOnServer: true},
		{platform: "linux/arm64", noWorkers: true},
		{platform: "darwin/arm64", noWorkers: true, wantOnServer: true},
		{platform: "windows"},
		{platform: "darwin/arm64", build: BuildHistory{BuildOn: BuildHere}},
		{platform: "darwin/arm64", build: BuildHistory{HasSecrets: true}, command: "make"},
		{platform: "darwin/arm64", build: BuildHistory{HasSecrets: true}, wantOnServer: true},
		{platform: "darwin/arm64", command: "make", wantOnServer: true},
		{platform: "darwin/arm64", build: BuildHistory{BuildOn: BuildAuto, HasSecrets: true}, command: "make", wantOnServer: true},
	} {
		d, _ := newTestDraft(t)
		connectTo(t, d, always(api.OpBuilder, api.Builder{Platform: "linux/amd64", NodeJS: "v22.0", NoWorkers: tt.noWorkers}))
		d.folder.Apps = []spec.App{{Dir: d.Dir, Command: []string{tt.program}}}
		b := builder{draft: d, facts: Facts{BuildHistory: tt.build, Command: tt.command, HasLockFile: true, IsInstalled: true}}
		err := b.checkNativeModules(t.Context(), []bundle.NativePackage{{Platforms: []string{tt.platform}, Node: tt.node}})
		if errors.Is(err, errForeignModules) != tt.wantOnServer || (err != nil) != tt.wantOnServer {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}

func TestBuildPlaceIsRecalled(t *testing.T) {
	var plain, onServer api.Description
	plain.App.Bundle.Name, plain.App.Process.SecretEnv = "x", map[string]string{"A": "b"}
	onServer.App.Bundle.Name, onServer.BuildOn = "x", BuildOnServer
	for given, want := range map[string]string{"": BuildOnServer, BuildHere: BuildHere, BuildAuto: ""} {
		b := BuildHistory{BuildOn: given}
		d, _ := newTestDraft(t)
		connectTo(t, d, always(api.OpDescribe, plain, onServer, plain))
		b.fetch(t.Context(), d.Client, []string{"a", "b", "c"})
		if b.explicitBuildOn() != want || b.HasSecrets != (given == "") {
			t.Errorf("given %q: got %+v, want %q", given, b, want)
		}
	}
}

func TestServerBuildReplacesTheSources(t *testing.T) {
	d, said := newTestDraft(t)
	build := api.OpBuild.Handle(func(_ context.Context, _ api.Request, in api.BuildRequest) (api.Session[api.BuildResult], error) {
		if in.App.Name != "shop" || in.Memory != 5 || strings.Join(append(append(in.Installs, in.Builds...), in.Ignore...), "") != "abc" {
			t.Errorf("got the request %+v", in)
		}
		return func(_ context.Context, stdio api.Stdio) (api.BuildResult, error) {
			_, err := io.WriteString(stdio.Out, "one\r\ntwo\rthree")
			return api.BuildResult{Name: "made", Files: 2, Bytes: 2048, Notes: []string{"note"}, Nodes: []string{"n"}}, err
		}, nil
	})
	req := api.DeployRequest{Project: "shop", Apps: []spec.App{{Name: "db", Care: spec.Care{Restart: spec.Restart{Off: true}}},
		{Name: "shop"}}}
	req.Apps[1].Bundle.Name = "sources"
	connectTo(t, d, build)
	d.BuildMemory = 5
	b := builder{draft: d, plan: project.ServerBuild{Installs: []string{"a"}, Builds: []string{"b"}, Ignore: []string{"c"}}}
	made, err := b.runServerBuild(t.Context(), req.Apps)
	if got := req.Apps[1].Bundle; err != nil ||
		len(made.Nodes) != 1 ||
		got.Name != "made" ||
		got.Files != 2 ||
		got.Bytes != 2048 {
		t.Errorf("got %+v, %v, %v", got, made, err)
	}
	if !req.Apps[0].Bundle.IsZero() {
		t.Error("an app without files got some")
	}
	if got, want := said.String(), "  one\n  two\n  three\nwarning: note\nbuilt 2 files, 2.0KiB\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStageIsKeptApartFromItsOriginal(t *testing.T) {
	d, said := newTestDraft(t)
	original := spec.App{Name: "web", Dir: "/srv", Command: []string{"node"},
		Env: map[string]string{"DB": "db://a", "CACHE": "db://b", "MODE": "x"}}
	original.Process.SecretEnv, original.Release = map[string]string{"KEY": "k"}, 3
	d.Stage, d.SharedEnv = "qa", []string{"CACHE"}
	app, err := d.newStagedCopy(original)
	if err != nil ||
		app.Name != "web-qa" ||
		len(app.Process.SecretEnv) > 0 ||
		!maps.Equal(app.Env, map[string]string{"CACHE": "db://b"}) ||
		!strings.Contains(said.String(), "of web (KEY, DB, MODE)") {
		t.Errorf("got %+v, %v, and %q", app, err, said)
	}
}

func TestLargeUploadReportsEachQuarterOnce(t *testing.T) {
	for total, want := range map[int64]int{rollout.LargeUpload: 3, rollout.LargeUpload - 8: 0} {
		d, said := newTestDraft(t)
		q := packProgress{logf: d.Logf, name: "shop"}
		for eighth := range int64(9) {
			q.reportProgress(total/8*eighth, total)
		}
		if got := strings.Count(said.String(), "MiB of 64.0MiB packed"); got != want {
			t.Errorf("%d bytes: got %q, want %d lines", total, said, want)
		}
	}
}
