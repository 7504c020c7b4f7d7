package cli

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// A port that another program holds on just one server is a failure too, because that server's clients reach the wrong program.
func TestPortHeldOnOneServer(t *testing.T) {
	inUse := func(node string, learned bool) api.Listener {
		return api.Listener{App: "api", Node: node, Addr: ":80", State: api.ListenerFailed, Error: "the port is in use by nginx", Learned: learned}
	}
	open := func(node string) api.Listener {
		return api.Listener{App: "api", Node: node, Addr: ":80", State: api.ListenerOpen}
	}
	const retryHint = "; the port opens once that is fixed\n"
	for _, c := range []struct {
		name      string
		listeners []api.Listener
		on        []api.NodeProgress
		want      string
	}{
		{"open", []api.Listener{open("a"), open("b")}, []api.NodeProgress{done("a", 1), done("b", 1)}, ""},
		{"held on one", []api.Listener{open("a"), inUse("b", false)}, []api.NodeProgress{done("a", 1), done("b", 1)},
			"clients cannot reach it through every server (b: :80 is not open: the port is in use by nginx)"},
		{"held on all", []api.Listener{inUse("a", false), inUse("b", false)}, []api.NodeProgress{done("a", 1), done("b", 1)},
			"no client reaches it (a: :80 is not open: the port is in use by nginx; b: :80 is not open: the port is in use by nginx)"},
		{"held where no worker runs", []api.Listener{open("a"), inUse("b", true)}, []api.NodeProgress{done("a", 1), done("b", 0)},
			"clients cannot reach it through every server (b: :80 is not open: the port is in use by nginx)"},
		{"a Node.js worker has found another port", []api.Listener{open("a"), inUse("a", true)}, []api.NodeProgress{done("a", 1)}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := api.Description{App: spec.App{Name: "api", Listen: []string{":80"}}, Listeners: c.listeners}
			term := online(t, &fakeNode{apps: map[string]api.Description{"api": d}, progress: []api.Progress{{Done: true, Nodes: c.on}}})
			code := term.run(t, "scale api 1")
			if (c.want == "" && code != exitDone) || (c.want != "" &&
				(code != exitFailed || !strings.Contains(term.errs.String(), "meshnode: api: runs, but "+c.want+retryHint))) {
				t.Errorf("exit %d:\n%s", code, term.errs.String())
			}
		})
	}
}
