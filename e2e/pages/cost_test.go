package pages

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"net/http"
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

// BenchmarkUnchangedAssets compares the node's CPU time for a request with that of the commit -before, in turn. A process keeps its luck
// with memory and cores, so each iteration starts new ones, and a second process of that commit shows what luck alone does.
func BenchmarkUnchangedAssets(b *testing.B) {
	lab.NeedNode(b)
	const rounds = 12
	programs := []string{lab.Release(b, *commitBefore), lab.Binary(b), lab.Release(b, *commitBefore)}
	l, dir := lab.New(b, len(programs)), writeCostProject(b)
	var now, control []float64
	for iteration := 0; b.Loop(); iteration++ {
		nodes, costs, client := make([]*lab.Node, len(programs)), make([][]float64, len(programs)), l.Client(false)
		for i, program := range programs {
			nodes[i] = l.Host((i+iteration)%len(programs) + 1).Prepare()
			nodes[i].Program = program
		}
		deployTwice(b, nodes, dir)
		for round := range rounds + 1 {
			for turn := range nodes {
				i := (round + turn) % len(nodes)
				costs[i] = append(costs[i], measureRequest(b, client, nodes[i]))
			}
		}
		now, control = append(now, medianRatio(costs[1][1:], costs[0][1:])), append(control, medianRatio(costs[2][1:], costs[0][1:]))
		for _, n := range nodes {
			if err := errors.Join(n.Stop(time.Minute), os.RemoveAll(n.Dir)); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.Logf("now to before: %s; before to before: %s", describeMean(now), describeMean(control))
}

// deployTwice starts each node by itself, and gives it two releases with the same assets.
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

// measureRequest returns the node's CPU time for a request of four clients, half of them for a script.
func measureRequest(b *testing.B, client *http.Client, n *lab.Node) float64 {
	b.Helper()
	const clients, requests = 4, 200
	begun := n.CPU()
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			for i := range requests {
				path := []string{"/api/version", "/assets/vendor-0a1b2c3d.js"}[i%2]
				if _, err := traffic.GetText(client, n.URL(80, path)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	return float64(n.CPU()-begun) / (clients * requests)
}

func medianRatio(of, to []float64) float64 {
	ratios := make([]float64, len(of))
	for i := range ratios {
		ratios[i] = of[i] / to[i]
	}
	slices.Sort(ratios)
	return (ratios[(len(ratios)-1)/2] + ratios[len(ratios)/2]) / 2
}

// describeMean gives the mean with two standard errors.
func describeMean(values []float64) string {
	var sum, squares float64
	for _, v := range values {
		sum, squares = sum+v, squares+v*v
	}
	n := float64(len(values))
	return fmt.Sprintf("%.3f +- %.3f", sum/n, 2*math.Sqrt((squares-sum*sum/n)/(n-1)/n))
}

var commitBefore = flag.String("before", fixture.Releases()[len(fixture.Releases())-1],
	"the commit with which BenchmarkUnchangedAssets compares")

// writeCostProject writes a build of React Router, as far as meshnode looks at it.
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
