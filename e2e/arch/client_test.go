package arch

import (
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// sharedWithClient are the packages of the node, the mesh and the store that the portable client may import.
var sharedWithClient = []string{
	"node/portable/...", "node/workers/reconcile", "node/databases/replicas",
	"node/host/rights", "node/host/stat", "node/host/dns",
	"node/host/processes/tool", "node/host/processes/cgroup", "node/host/processes/privilege",
	"mesh/admit", "mesh/peerport", "mesh/tlsconn", "balancer/stats",
	"store/spec", "store/fsm", "store/wholefile", "store/tick",
}

const maxClientModules = 27

// listDependencies returns the module of each package that the command imports for a system.
func listDependencies(t *testing.T, system, tags string) map[string]string {
	t.Helper()
	c := exec.Command("go", "list", "-deps", "-tags="+tags, "-f", "{{with .Module}}{{$.ImportPath}} {{.Path}}{{end}}", "./cmd/meshnode")
	c.Dir, c.Env = root, append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0")
	out, err := c.Output()
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		pkg, owner, _ := strings.Cut(strings.TrimSpace(line), " ")
		all[pkg] = owner
	}
	return all
}

func TestClientLeavesTheNodeOut(t *testing.T) {
	open(t) // so that the test cache knows the sources
	for system, tags := range map[string]string{"darwin": "", "linux": "client"} {
		libraries := make(map[string]bool)
		for pkg, owner := range listDependencies(t, system, tags) {
			dir := strings.TrimPrefix(pkg, module+"/")
			if owner != module {
				libraries[owner] = true
			} else if !under(dir, append(sharedWithClient, "cmd/...")) {
				t.Errorf("the client for %s imports %s", system, dir)
			}
		}
		t.Logf("%s: %d modules", system, len(libraries))
		if len(libraries) > maxClientModules {
			t.Errorf("the client for %s has more than %d modules: %v", system, maxClientModules, slices.Sorted(maps.Keys(libraries)))
		}
	}
}
