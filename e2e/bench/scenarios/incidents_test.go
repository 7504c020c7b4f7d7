package scenarios

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/balancer/sim/traffic"
	"meshnode/e2e/lab"
)

var troubleLength = flag.Duration("trouble", 30*time.Second, "how long the trouble of an incident lasts")

func clientIP(client int) string { return fmt.Sprint("198.51.100.", client) }

func addClientIPs(l *lab.Lab) {
	for client := range traffic.Clients {
		l.AddClientIP(clientIP(client + 1))
	}
}

// sendIncident gives each client its own address, connections and cookies.
func sendIncident(l *lab.Lab, in traffic.Incident, port int, entries ...*lab.Host) *traffic.Results {
	var results traffic.Results
	var mu sync.Mutex // guards results
	var all sync.WaitGroup
	clients, begun := make(map[int]*http.Client), time.Now()
	for _, r := range in.Requests(*troubleLength, 1) {
		entry := entries[r.Ingress%len(entries)]
		if clients[r.Client] == nil {
			jar, _ := cookiejar.New(nil) // it never fails
			dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
				return l.DialAs(ctx, clientIP(r.Client), entry, fmt.Sprint(port))
			}
			clients[r.Client] = &http.Client{Jar: jar, Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 4096}}
		}
		c := clients[r.Client]
		time.Sleep(time.Until(begun.Add(r.At))) // keep the schedule, however slow the responses are
		all.Go(func() {
			method, _ := r.Line()
			status, _ := fetch(c, method, entry.URL(port, r.FormatURL("")), time.Until(begun.Add(r.At+r.Group.Patience())))
			mu.Lock()
			defer mu.Unlock()
			results[r.Group].Add(r, status, 0, time.Since(begun))
		})
	}
	all.Wait()
	for _, c := range clients {
		c.CloseIdleConnections()
	}
	return &results
}

const incidentSection = `listen shop
 bind :%d
 option redispatch
 option httpchk GET /
 timeout queue %d
 stick-table type ip size 1k expire 10s store http_req_rate(1s)
 http-request track-sc0 src
 http-request set-priority-class int(1) if { sc_http_req_rate(0) gt 20 }
 default-server maxconn %d check inter 1s observe layer7 error-limit 5 on-error mark-down
`

func tuneForIncident(in traffic.Incident, workers []string) string {
	t, apart := in.Tuning(), ""
	text := fmt.Sprintf(incidentSection, firstHAProxy, t.QueueTimeout.Milliseconds(), t.MaxConn)
	if in.IsSticky {
		text += " cookie worker insert indirect dynamic\n dynamic-cookie-key bench\n"
	}
	if t.Apart != "" {
		split := len(workers) - traffic.Workers
		text += " use_backend apart if { path_beg " + t.Apart + " }\n"
		apart = "backend apart\n timeout queue 500\n default-server maxconn 5\n" + strings.Join(workers[split:], "\n")
		workers = workers[:split]
	}
	return text + strings.Join(workers, "\n") + "\n" + apart + "\n"
}

func formatResults(r *traffic.Results) string {
	return fmt.Sprintf("%.1f %%, %d ms; after %.1f %%; trouble %.1f %%", 100*r[traffic.During].SuccessRate(),
		r[traffic.During].P95().Milliseconds(), 100*r[traffic.After].SuccessRate(), 100*r[traffic.Trouble].SuccessRate())
}

// BenchmarkIncidents prints what one bad route or client costs the ordinary visitors. Each incident gets fresh servers.
func BenchmarkIncidents(b *testing.B) {
	fmt.Println("| incident | meshnode | NGINX and `cluster` | HAProxy, told the route | missed |")
	for _, in := range traffic.Incidents() {
		b.Run(in.Name, func(b *testing.B) {
			var flags []string
			if in.IsSticky {
				flags = []string{"-sticky", "cookie"}
			}
			s := newTestbed(b, flags, func(workers []string) string { return tuneForIncident(in, workers) })
			addClientIPs(s.lab)
			measure := func(port int, entries ...*lab.Host) *traffic.Results {
				time.AfterFunc(traffic.Margin, func() { s.write(b, "fault", faultyName+" "+string(in.Fault)) })
				time.AfterFunc(traffic.Margin+*troubleLength, func() { s.write(b, "fault", "") })
				return sendIncident(s.lab, in, port, entries...)
			}
			ours := measure(80, s.nodes[0].Host, s.nodes[1].Host, s.nodes[2].Host)
			haproxy, nginx := measure(firstHAProxy, s.front), measure(nginxPort, s.front)
			fmt.Printf("\n| `%s`: %s | %s | %s | %s | %s |\n", in.Name, in.Description, formatResults(ours), formatResults(nginx),
				formatResults(haproxy), in.Check(ours, haproxy))
		})
	}
}

// BenchmarkExpress runs two incidents on Express with the pool of pg, on one server with four workers. It needs what
// BenchmarkRealApps needs.
func BenchmarkExpress(b *testing.B) {
	lab.NeedNode(b)
	for _, in := range traffic.Incidents() {
		if in.Name != "crash" && in.Name != "pool" {
			continue
		}
		b.Run(in.Name, func(b *testing.B) {
			l, dir := lab.New(b, 1), b.TempDir()
			err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "express")))
			if err != nil {
				b.Fatal(err)
			}
			runShell(b, dir, "npm install --no-audit --no-fund")
			n := l.Cluster()[0]
			n.Must("start", "-n", "web", "-i", "4", "-path", "/", "-cwd", dir, "-env", "PGHOST="+startPostgres(b, n.Host),
				filepath.Join(dir, "server.js"))
			addClientIPs(l)
			fmt.Printf("\nExpress, %s: %s\n", in.Name, formatResults(sendIncident(l, in, 80, n.Host)))
		})
	}
}
