package balancing

import (
	"os"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

func TestSessionsReachTheirWorker(t *testing.T) {
	lab.Beside(t)
	if _, err := os.Stat(lab.App(t, "node_modules/@modelcontextprotocol")); err != nil {
		t.Skip("needs the packages of e2e/apps: npm ci")
	}
	l, nodes := suite.StartSites(t, "-path", "/", "-compress", lab.App(t, "sessions.js"))
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	for _, n := range nodes {
		suite.AwaitAllServe(t, l.Client(false), n)
	}
	out, err := l.AddHost().Command("node", lab.App(t, "sessionclient.js"), nodes[0].IP, nodes[1].IP, nodes[2].IP).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
