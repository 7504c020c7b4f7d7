package pages

import (
	"flag"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/traffic"
)

// BenchmarkUnchangedAssets compares the node's CPU time for a request with that of another binary, in turn: -before names its commit.
// Each is started several times, because a process keeps its luck with memory and cores.
func BenchmarkUnchangedAssets(b *testing.B) {
	lab.NeedNode(b)
	const copies, rounds, clients, requests = 3, 150, 4, 250
	programs, l := []string{lab.Release(b, *commitBefore), lab.Binary(b)}, lab.New(b, 2*copies)
	dir, client := writeCostProject(b), l.Client(false)
	var nodes []*lab.Node
	for i := range 2 * copies {
		n := l.Host(i + 1).Prepare()
		n.Program = programs[i%2]
		n.Restart()
		n.Voters(30*time.Second, 1, 1)
		for _, version := range []string{"1", "2"} { // two releases with the same assets
			if err := os.WriteFile(filepath.Join(dir, "VERSION"), []byte(version), 0o644); err != nil {
				b.Fatal(err)
			}
			n.Must("deploy", "-settle", "0", dir)
		}
		nodes = append(nodes, n)
	}
	measure := func(n *lab.Node) float64 {
		begun := n.CPU()
		var all sync.WaitGroup
		for range clients {
			all.Go(func() {
				for i := range requests {
					path := []string{"/api/version", "/assets/vendor-0a1b2c3d.js"}[i%2]
					if _, err := traffic.GetText(client, n.URL(80, path)); err != nil {
						b.Error(err)
					}
				}
			})
		}
		all.Wait()
		return float64((n.CPU() - begun).Microseconds()) / (clients * requests)
	}
	var ratios []float64
	var sums [2]float64
	for round := range rounds * copies {
		var cost [2]float64
		for turn := range 2 {
			side := (round + turn) % 2
			cost[side] = measure(nodes[round%copies*2+side])
			sums[side] += cost[side]
		}
		ratios = append(ratios, cost[1]/cost[0])
	}
	slices.Sort(ratios)
	middle, spread := len(ratios)/2, int(math.Sqrt(float64(len(ratios)))) // the 95 % interval of a median
	b.Logf("%.1f us before, %.1f us now; median ratio %.3f (%.3f to %.3f)", sums[0]/(rounds*copies), sums[1]/(rounds*copies),
		ratios[middle], ratios[middle-spread], ratios[middle+spread])
	b.ReportMetric(ratios[middle], "ratio")
}

var commitBefore = flag.String("before", fixture.Releases()[len(fixture.Releases())-1],
	"the commit with which BenchmarkUnchangedAssets compares")

// writeCostProject writes a build of React Router, as far as meshnode looks at it.
func writeCostProject(b *testing.B) string {
	b.Helper()
	dir := b.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"meshnode.yaml": {Data: []byte("apps: [{ name: shop, script: server.js, paths: [/] }]")},
		"server.js":     {Data: []byte("require('http').createServer((req, res) => res.end('ok')).listen(3000)")},

		"build/client/assets/vendor-0a1b2c3d.js":   {Data: []byte("// vendor")},
		"build/client/assets/manifest-0a1b2c3d.js": {Data: []byte("// manifest")},
	})
	if err != nil {
		b.Fatal(err)
	}
	return dir
}
