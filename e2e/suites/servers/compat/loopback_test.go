package compat

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// timeConnections returns the CPU time that a server spends on requests to 127.0.0.1:3000, each on a new connection.
func timeConnections(b *testing.B, l *lab.Lab, n *lab.Node) time.Duration {
	b.Helper()
	pids := n.Processes()
	before := l.ReadCPU(pids...)
	for range 500 {
		conn, err := n.DialContext(b.Context(), "tcp", "127.0.0.1:3000")
		if err != nil {
			b.Fatal(err)
		}
		fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
		response, err := io.ReadAll(conn)
		conn.Close()
		if len(response) == 0 {
			b.Fatalf("no response: %v", err)
		}
	}
	return l.ReadCPU(pids...) - before
}

// BenchmarkLoopback compares what a local proxy's connection to a closed port costs with this version and the last, in turns.
func BenchmarkLoopback(b *testing.B) {
	lab.NeedNode(b)
	for name, ports := range map[string][]int{"one-project": {3000}, "same-port": {3000, 3000}, "other-port": {3000, 4000}} {
		b.Run(name, func(b *testing.B) {
			l := lab.New(b, 2)
			var nodes []*lab.Node
			for i, program := range []string{lab.Release(b, fixture.OldestPeer), lab.Binary(b)} {
				n := l.Host(i + 1).Prepare()
				n.Program = program
				n.Restart()
				n.Voters(30*time.Second, 1, 1)
				for j, port := range ports {
					code := fmt.Sprintf("require('http').createServer((q, r) => r.end('%d')).listen(%d)", j, port)
					dir, site := b.TempDir(), fmt.Sprint("site", j)
					fixture.WriteFile(b, filepath.Join(dir, "server.js"), code)
					r := n.RunIn(dir, program, "deploy", "-n", site, "-i", "1", "-host", site+".test", "-tls", "off", "-settle", "0",
						"server.js")
					if r.Code != 0 {
						b.Fatal(r.Err)
					}
				}
				nodes = append(nodes, n)
			}
			var ratios []float64
			for b.Loop() {
				last := timeConnections(b, l, nodes[0])
				ratios = append(ratios, float64(timeConnections(b, l, nodes[1]))/float64(last))
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "ratio")
		})
	}
}
