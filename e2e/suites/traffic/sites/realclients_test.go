package sites

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// Express ignores case and leaves dot segments alone, so all these paths lead to its guarded handler.
func TestExpressBehindGuards(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	express := filepath.Join(filepath.Dir(lab.App(t, "told.js")), "node_modules", "express")
	if exec.CommandContext(t.Context(), "node", "-e", "require(process.argv[1])", express).Run() != nil {
		t.Skip("no Express: run npm ci in e2e/apps")
	}
	l := lab.New(t, 2)
	nodes := l.Cluster()
	dir := fixture.WriteFiles(t, map[string]string{
		"server.js": fmt.Sprintf(`require(%q)().use('/graphql', (q, r) => r.send('private')).use((q, r) => r.send('public')).listen(process.env.PORT)`, express),
		"meshnode.yaml": `apps:
  - { name: whole, script: server.js, instances: 1, on: { node: h1 }, env: { PORT: 3001 }, hosts: all.test, tls: off, basic_auth: { ann: secret } }
  - { name: part, script: server.js, instances: 1, on: { node: h1 }, env: { PORT: 3002 }, hosts: part.test, tls: off,
      locations: { /graphql: { basic_auth: { ann: secret } } } }`})
	nodes[0].Must("start", filepath.Join(dir, "meshnode.yaml"))
	expectSite(t, l, nodes, traffic.Exchange{Host: "part.test", Path: "/x/graphql", Want: "200 public"})
	for _, host := range []string{"all.test", "part.test"} {
		for _, path := range []string{"/graphql", "/GraphQL", "/graphql/../x", "/graphql/../.well-known/acme-challenge/x", "/graphql/7%2f..%2f..%2fx"} {
			expectSite(t, l, nodes, traffic.Exchange{Host: host, Path: path, Body: "x", Login: "ann:secret", Want: "200 private"})
			for _, n := range nodes {
				for _, client := range []*http.Client{l.Client(true), lab.OverHTTP2(l.Client(true))} {
					if got, _,
						err := (traffic.Exchange{Host: host, Path: path, Body: "x"}).Send(client, n); !strings.HasPrefix(got, "401 ") {
						t.Errorf("%s%s at %s: %s, %v", host, path, n.Name, got, err)
					}
				}
			}
		}
	}
}

// Slow or resetting gRPC clients must not affect others. Node.js refuses new streams on a connection with 10 MB of unread responses, and
// closes a connection after 1,000 resets.
func TestGRPCClientsOfANodeWorker(t *testing.T) {
	lab.Beside(t)
	s := suite.NewTLSSite(t, lab.New(t, 2), "calls.js", "-protocol", "grpc", "-i", "1")
	for _, n := range s.Nodes {
		out, err := s.Nodes[0].Command("node", lab.App(t, "calls.js"), n.IP).CombinedOutput()
		if want := "beside slow readers: 0,0\nbeside resets: open\nof 300 clients: 0\n"; err != nil || string(out) != want {
			t.Errorf("%s: %v\n%s", n.Name, err, out)
		}
	}
}
