package cli

import (
	"context"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func (f *fakeNode) look(context.Context, api.Request, api.LookRequest) ([]api.Look, error) {
	return f.findings, nil
}

func TestVerbsPrintTheSameWarnings(t *testing.T) {
	for _, c := range []struct {
		name, keys, flags, want string
		findings                []api.Look
	}{
		{name: "job on two servers", keys: `autorestart: false, cron_restart: "@daily", total: 0`, flags: "-no-autorestart -cron @daily",
			want: "warning: app runs 2 times at once on its schedule (@daily), on 2 servers"},
		{name: "open service port", keys: "listen: 6379", flags: "-port 6379",
			want: "warning: app: port 6379 (Redis) is open to the network"},
		{name: "guards and an open port", keys: `hosts: "a.test", deny: "all"`, flags: "-host a.test -deny all",
			want: "warning: app: its own port is open to the network unless it listens on 127.0.0.1, and clients there bypass deny; close it"},
		{name: "different Node.js", findings: []api.Look{{Node: "a", NodeJS: "v20.1.0"}, {Node: "b", NodeJS: "v22.2.0"}},
			want: "warning: app runs with different versions of Node.js: a v20.1.0, b v22.2.0"},
		{name: "missing program", findings: []api.Look{{Node: "a"}, {Node: "b", Error: "node is not in PATH"}},
			want: "warning: app cannot start on b: node is not in PATH"},
	} {
		script := " -n app -i 1 " + c.flags + " server.js"
		for _, line := range []string{
			"plan eco.json", "apply eco.json", "start eco.json", "deploy eco.json", "reload eco.json", "start" + script, "deploy" + script,
		} {
			f := &fakeNode{seen: seen{keeps: true}, rescue: rescue{findings: c.findings}}
			f.status.Members = []api.MemberStatus{{Node: "a", Status: "alive"}, {Node: "b", Status: "alive"}}
			f.status.Settings = map[string]string{spec.SettingOwnPorts: spec.OwnPortsOpen}
			term := online(t, f)
			term.environ[0] = "HOME=/nowhere" // deploy refuses the home folder
			withFile(t, term, "eco.json", `{ name: "app", script: "server.js", `+c.keys+` }`)
			if code := term.run(t, line); code == exitFailed || strings.Count(term.errs.String(), c.want) != 1 {
				t.Errorf("%s: %s: exit code %d, want one %q in:\n%s", c.name, line, code, c.want, term.errs)
			}
		}
	}
}

// A program of the project's packages, such as next, is in no server's PATH.
func TestServerThatMayNotRunTheAppIsNotCompared(t *testing.T) {
	f := &fakeNode{seen: seen{keeps: true}, rescue: rescue{findings: []api.Look{{Node: "a"}, {Node: "b", Error: "it is not in PATH"}}}}
	f.status.Members = []api.MemberStatus{{Node: "a", Status: "alive"}, {Node: "b", Status: "alive"}}
	term := online(t, f)
	term.environ[0] = "HOME=/nowhere" // deploy refuses the home folder
	withFile(t, term, "eco.json", `{ name: "app", script: "server.js" }`)
	code := term.run(t, "deploy -n app -i 1 -on-node b server.js")
	if code == exitFailed || strings.Contains(term.errs.String(), "cannot start") {
		t.Errorf("exit code %d:\n%s", code, term.errs)
	}
}

// An upgraded cluster has no setting own_ports, and closes the port of each new site.
func TestNewSiteOfAnUpgradedClusterGetsNoWarningOfItsPort(t *testing.T) {
	term := online(t, &fakeNode{seen: seen{keeps: true}})
	withFile(t, term, "eco.json", `{ name: "app", script: "server.js", hosts: "a.test", deny: "all" }`)
	code := term.run(t, "start eco.json")
	if code == exitFailed || strings.Contains(term.errs.String(), "its own port") {
		t.Errorf("exit code %d:\n%s", code, term.errs)
	}
}

// The output of plan ends up in the logs of builds.
func TestPlanShowsNoPassword(t *testing.T) {
	term := online(t, &fakeNode{})
	withFile(t, term, "eco.json", `{ script: "server.js", hosts: "a.test", basic_auth: { ann: "pw-1" },
		locations: { "/a": { basic_auth: { bob: "pw-2" } } } }`)
	for _, line := range []string{"plan eco.json", "plan -json eco.json"} {
		if term.run(t, line); strings.Count(term.out.String(), "basic_auth.") != 2 || strings.Contains(term.out.String(), "pw-") {
			t.Errorf("%s:\n%s%s", line, term.out, term.errs)
		}
	}
}
