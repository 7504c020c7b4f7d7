package cli

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/store/spec"
)

func TestNativeModulesDecideWhoBuilds(t *testing.T) {
	term := offline(t)
	term.touch(t, "package-lock.json")
	for _, tt := range []struct {
		build                   serverBuild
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
		{platform: "darwin/arm64", build: serverBuild{buildOn: buildHere}},
		{platform: "darwin/arm64", build: serverBuild{protectSecrets: true, command: "make"}},
		{platform: "darwin/arm64", build: serverBuild{protectSecrets: true}, wantOnServer: true},
		{platform: "darwin/arm64", build: serverBuild{command: "make"}, wantOnServer: true},
		{platform: "darwin/arm64", build: serverBuild{buildOn: buildAuto, protectSecrets: true, command: "make"}, wantOnServer: true},
	} {
		client := pipedClient(t, always(api.OpBuilder, api.Builder{Platform: "linux/amd64", NodeJS: "v22.0", NoWorkers: tt.noWorkers}))
		p := &project.Project{Root: term.dir, Apps: []spec.App{{Dir: term.dir, Command: []string{tt.program}}}, Logf: term.say}
		err := tt.build.checkNativeModules(t.Context(), client, p,
			[]bundle.NativePackage{{Platforms: []string{tt.platform}, Node: tt.node}})
		if errors.Is(err, errIncompatibleModules) != tt.wantOnServer || (err != nil) != tt.wantOnServer ||
			tt.build.forcedByModules != tt.wantOnServer {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}

func TestBuildPlaceIsRecalled(t *testing.T) {
	var plain, onServer api.Description
	plain.App.Bundle.Name, plain.App.Process.SecretEnv = "x", map[string]string{"A": "b"}
	onServer.App.Bundle.Name, onServer.BuildOn = "x", buildServer
	for given, want := range map[string]string{"": buildServer, buildHere: buildHere, buildAuto: ""} {
		b := serverBuild{buildOn: given}
		b.loadBuildOn(t.Context(), pipedClient(t, always(api.OpDescribe, plain, onServer, plain)), []string{"a", "b", "c"})
		if b.explicitBuildOn() != want || b.protectSecrets != (given == "") {
			t.Errorf("given %q: got %+v, want %q", given, b, want)
		}
	}
}

func TestServerBuildReplacesTheSources(t *testing.T) {
	term := offline(t)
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
	b := serverBuild{memory: 5, plan: project.ServerBuild{Installs: []string{"a"}, Builds: []string{"b"}, Ignore: []string{"c"}}}
	made, err := b.runBuild(t.Context(), term.console, pipedClient(t, build), req.Apps, nil)
	if got := req.Apps[1].Bundle; err != nil || len(made.Nodes) != 1 || got.Name != "made" || got.Files != 2 || got.Bytes != 2048 {
		t.Errorf("got %+v, %v, %v", got, made, err)
	}
	if !req.Apps[0].Bundle.IsZero() {
		t.Error("an app without files got some")
	}
	if got, want := term.errs.String(), "  one\n  two\n  three\nwarning: note\nbuilt 2 files, 2.0KiB\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
