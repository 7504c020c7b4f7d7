package pages

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/traffic"
)

// BenchmarkUnchangedAssets compares the node's CPU time per request with that of the commit given by -before. Memory layout and core
// placement bias a process for its lifetime, so each iteration starts new ones. A second process of the old commit is the control.
func BenchmarkUnchangedAssets(b *testing.B) {
	lab.NeedNode(b)
	programs := []string{lab.Release(b, *commitBefore), lab.Binary(b), lab.Release(b, *commitBefore)}
	l, dir := lab.New(b, len(programs)), writeCostProject(b)
	var current, control []float64
	for iteration := 0; b.Loop(); iteration++ {
		nodes, client := make([]*lab.Node, len(programs)), l.Client(false)
		for i, program := range programs {
			nodes[i] = l.Host((i+iteration)%len(programs) + 1).Prepare()
			nodes[i].Program = copyProgram(b, program)
		}
		deployTwice(b, nodes, dir)
		measureRequests(b, client, nodes) // warm up the JIT, and let the previous worker exit
		costs := measureRequests(b, client, nodes)
		current, control = append(current, costs[1]/costs[0]), append(control, costs[2]/costs[0])
		for _, n := range nodes {
			if err := errors.Join(n.Stop(time.Minute), os.RemoveAll(n.Dir), os.Remove(n.Program)); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.Logf("now to before: %s; before to before: %s", formatMean(current), formatMean(control))
}

// copyProgram copies a binary, so that two processes do not share its pages in the CPU caches.
func copyProgram(b *testing.B, program string) string {
	b.Helper()
	path := filepath.Join(b.TempDir(), "meshnode")
	raw, err := os.ReadFile(program)
	if err = errors.Join(err, os.WriteFile(path, raw, 0o755)); err != nil {
		b.Fatal(err)
	}
	return path
}

// deployTwice starts each node as its own cluster, and deploys two releases with the same assets.
func deployTwice(b *testing.B, nodes []*lab.Node, dir string) {
	b.Helper()
	for _, n := range nodes {
		n.Restart()
	}
	for _, version := range []string{"1", "2"} {
		if err := os.WriteFile(filepath.Join(dir, "VERSION"), []byte(version), 0o644); err != nil {
			b.Fatal(err)
		}
		for _, n := range nodes {
			n.Voters(30*time.Second, 1, 1)
			n.Must("deploy", "-settle", "0", dir)
		}
	}
}

// measureRequests returns each node's CPU time for the same requests, half of them for a script. The clients switch nodes after every
// request, because the machine's speed varies within a second.
func measureRequests(b *testing.B, client *http.Client, nodes []*lab.Node) []float64 {
	b.Helper()
	const clients, requests = 8, 500
	costs := make([]float64, len(nodes))
	for i, n := range nodes {
		costs[i] = -n.CPU().Seconds()
	}
	var wg sync.WaitGroup
	for seed := range uint64(clients) {
		wg.Go(func() {
			random := rand.New(rand.NewPCG(55, seed))
			for i := range requests {
				path := []string{"/api/version", "/assets/vendor-0a1b2c3d.js"}[i%2]
				for _, idx := range random.Perm(len(nodes)) {
					if _, err := traffic.GetText(client, nodes[idx].URL(80, path)); err != nil {
						b.Error(err)
						return
					}
				}
			}
		})
	}
	wg.Wait()
	for i, n := range nodes {
		costs[i] += n.CPU().Seconds()
	}
	return costs
}

// formatMean formats the mean, plus or minus two standard errors.
func formatMean(values []float64) string {
	var sum, squares float64
	for _, v := range values {
		sum, squares = sum+v, squares+v*v
	}
	n := float64(len(values))
	return fmt.Sprintf("%.3f +- %.3f", sum/n, 2*math.Sqrt((squares-sum*sum/n)/(n-1)/n))
}

var commitBefore = flag.String("before", fixture.LastRelease(),
	"the commit with which BenchmarkUnchangedAssets compares")

// writeCostProject writes just enough files for meshnode to detect a React Router build.
func writeCostProject(b *testing.B) string {
	b.Helper()
	dir := b.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"meshnode.yaml": {Data: []byte("apps: [{ name: shop, script: server.js, paths: [/], rollout: { watch: 0 } }]")},
		"server.js":     {Data: []byte("require('http').createServer((req, res) => res.end('{}')).listen(3000)")},

		"build/client/assets/vendor-0a1b2c3d.js":   {Data: []byte("// vendor")},
		"build/client/assets/manifest-0a1b2c3d.js": {Data: []byte("// manifest")},
	})
	if err != nil {
		b.Fatal(err)
	}
	return dir
}
