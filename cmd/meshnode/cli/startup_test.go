package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/node/host/stat"
)

// bootable gives the terminal a server with systemd of its own, whose calls it returns.
func bootable(term *terminal, user string) *[]string {
	calls := &[]string{}
	term.boot = boot{folder: term.dir, needrestart: term.dir, program: "/usr/bin/meshnode", user: user, systemd: true,
		home: func(name string) (string, error) {
			if name == "nobody" {
				return "", errors.New("there is no user \"nobody\" on this server")
			}
			return "/home/" + name, nil
		},
		systemctl: func(_ context.Context, args ...string) error {
			*calls = append(*calls, strings.Join(args, " "))
			if args[0] == "is-active" && !stat.MayExist(filepath.Join(term.dir, "active")) {
				return errors.New("inactive")
			}
			return nil
		}}
	term.environ = []string{"PATH=/usr/bin:/opt/node/bin"}
	return calls
}

func TestStartup(t *testing.T) {
	term := offline(t)
	calls := bootable(term, "root")
	path := filepath.Join(term.dir, "meshnode.service")
	term.expect(t, "unstartup", exitDone, "there is no "+path+"; nothing to undo\n", "")
	term.expect(t, "unstartup systemd", exitDone, "there is no "+path+"; nothing to undo\n", "") // as PM2 tells its users to type
	term.expect(t, "startup -user deploy -- -join a:7946 -http off", exitDone,
		"the node starts now, and with this server; see: systemctl status meshnode\n", path+" is written\n")
	raw, err := os.ReadFile(path)
	want := systemd.Unit{Program: "/usr/bin/meshnode", User: "deploy", DataDir: "/home/deploy/.local/state/meshnode",
		Path: "/usr/bin:/opt/node/bin", Args: []string{"-join", "a:7946", "-http", "off"}}
	if err != nil || string(raw) != want.Text() {
		t.Errorf("%v\n%s", err, cmp.Diff(want.Text(), string(raw)))
	}
	term.touch(t, "active")
	term.expect(t, "startup -user deploy -- -join b:7946", exitDone,
		"the node starts with this server; the running node keeps its old flags until: systemctl restart meshnode\n", path+" is written\n")
	term.expect(t, "unstartup", exitDone, "meshnode.service is stopped and removed\n", "")
	if stat.MayExist(path) {
		t.Error("the unit is still there")
	}
	if d := cmp.Diff(append(slices.Repeat([]string{"is-active --quiet meshnode.service", "daemon-reload", "enable meshnode.service", "start --no-block meshnode.service"}, 2),
		"disable --now meshnode.service", "daemon-reload"), *calls); d != "" {
		t.Error(d)
	}
	want.User, want.DataDir, want.Args = "root", systemd.DataDir, nil
	term.expect(t, "startup -print", exitDone, want.Text(), "")
}

func TestStartupBesideARunningNode(t *testing.T) {
	term := online(t, &fakeNode{})
	calls := bootable(term, "root")
	if err := os.Symlink(filepath.Join(term.dir, "s"), filepath.Join(term.dir, "meshnode.sock")); err != nil {
		t.Fatal(err)
	}
	term.expect(t, "startup -data-dir .", exitFailed, "",
		"meshnode: a node is already using the data folder "+term.dir+" outside the service; stop it, then try again\n")
	if len(*calls) != 1 {
		t.Errorf("%q", *calls)
	}
}

func TestStartupRefusals(t *testing.T) {
	term := offline(t)
	calls := bootable(term, "me")
	term.touch(t, "meshnode.service")
	for line, want := range map[string]string{
		"startup -- -join a:1": "only root may do that; run: sudo env PATH=/usr/bin:/opt/node/bin /usr/bin/meshnode startup -user me -data-dir /home/me/.local/state/meshnode -- -join a:1",
		"unstartup":            "only root may do that; run: sudo env PATH=/usr/bin:/opt/node/bin /usr/bin/meshnode unstartup",
	} {
		term.expect(t, line, exitFailed, "", "meshnode: "+want+"\n")
	}
	term.expect(t, "startup -u nobody", exitFailed, "", "meshnode: there is no user \"nobody\" on this server\n")
	for line, want := range map[string]string{
		"startup -- -jion a":      "after --: there is no flag -jion; did you mean -join?",
		"startup -- start x":      "only node flags may follow --; \"start\" is not one",
		"startup -- -data-dir /x": "-data-dir belongs before --", "startup x": "\"x\" is one argument too many",
	} {
		term.expect(t, line, exitFailed, "", "meshnode: "+want+"\nsee: meshnode help startup\n")
	}
	term.boot.systemd = false
	term.expect(t, "startup", exitFailed, "",
		"meshnode: this server does not use systemd; have its init system run the node in the foreground: meshnode\n")
	if len(*calls) > 0 {
		t.Errorf("%q", *calls)
	}
}

func TestStartupTwiceAsksForNoRestart(t *testing.T) {
	term := offline(t)
	bootable(term, "root")
	term.environ = append(term.environ, "PATH=/last")
	term.touch(t, "active")
	term.check(t, "startup", exitDone, "keeps its old flags")
	term.expect(t, "startup", exitDone, "the node starts now, and with this server; see: systemctl status meshnode\n", "")
	term.check(t, "startup -print", exitDone, "PATH=/last")
	term.boot.systemctl = func(context.Context, ...string) error { return errors.New("no bus") }
	term.check(t, "startup", exitFailed, "no bus")
	if term.check(t, "unstartup", exitFailed, "no bus"); !stat.MayExist(term.path(systemd.UnitName)) {
		t.Error("the unit of a service that still runs was removed")
	}
}
