package frameworks

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

const versionServer = `require('http').createServer((request, response) => response.end(JSON.stringify({
  node: process.version, worker: process.env.NODE_APP_INSTANCE, pid: process.pid }))).listen(3000);
`

// The preload uses private names of Node.js, so each version that the README names is tried: started directly, and behind npm.
func TestNodeVersions(t *testing.T) {
	_, err := exec.LookPath("micromamba")
	if err != nil {
		t.Skip("needs micromamba, for other versions of Node.js")
	}
	for _, major := range []string{"18", "22", "24", "26"} {
		t.Run(major, func(t *testing.T) {
			prefix := filepath.Join(fixture.WriteFiles(t, nil), "node")
			out, err := exec.CommandContext(t.Context(), "micromamba", "create", "-y", "-p", prefix, "-c", "conda-forge",
				"nodejs="+major).CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			t.Setenv("PATH", prefix+"/bin:"+os.Getenv("PATH"))
			for _, command := range []string{"server.js", "npm start"} {
				t.Run(command, func(t *testing.T) { reloadUnderLoad(t, major, command) })
			}
		})
	}
}

func reloadUnderLoad(t *testing.T, major, command string) {
	t.Helper()
	l := lab.New(t, 1)
	nodes := l.Cluster()
	dir := fixture.WriteFiles(t, map[string]string{"server.js": versionServer, "package.json": `{"scripts": {"start": "node server.js"}}`})
	nodes[0].Must("start", "-n", "web", "-i", "2", "-cwd", dir, "-port", "3000", "-protocol", "http", command)
	suite.Ready(t, nodes[0], 2, time.Minute)
	lab.Eventually(t, 20*time.Second, func() error {
		by, err := lab.Many(l.Client(true), nodes[0].URL(3000, "/"), 40, 8)
		for worker := range by {
			if len(by) != 2 || !strings.HasPrefix(worker, "v"+major+".") {
				return fmt.Errorf("served by %v, want two workers of Node.js %s", by, major)
			}
		}
		return err
	})
	load := suite.LoadOn(t, 100, l, nodes)
	nodes[0].Must("reload", "web")
	suite.Lost(t, "reload", load)
	status := nodes[0].Must("status").Out
	if strings.Contains(status, "mode port") || strings.Contains(status, "lacks") {
		t.Errorf("the preload does not work:\n%s", status)
	}
}
