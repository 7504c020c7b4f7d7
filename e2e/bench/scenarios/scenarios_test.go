package scenarios

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/balancer/sim/traffic"
	"meshnode/e2e/lab"
)

var length = flag.Duration("length", 12*time.Second, "how long each scenario sends requests")

const (
	faultyName = "h2"
	startDelay = "START_MS=1000" // as a framework takes
)

// Ports of the workers that are not meshnode's, and of their fronts.
const (
	clusterPort  = 4000 // Node's cluster module, behind NGINX
	workerPort   = 4001 // and the next, behind HAProxy
	nginxPort    = 8000
	firstHAProxy = 8001 // one for each scenario
)

// testbed is three servers with three sets of workers, and a fourth for NGINX and HAProxy.
type testbed struct {
	lab   *lab.Lab
	dir   string
	front *lab.Host
	nodes []*lab.Node
}

// newTestbed takes further flags for meshnode's app, and the sections of HAProxy's file for its server lines.
func newTestbed(b *testing.B, flags []string, sections func(workers []string) string) *testbed {
	lab.NeedNode(b)
	s := &testbed{lab: lab.New(b, traffic.Servers), dir: b.TempDir()}
	for _, program := range []string{"nginx", "haproxy"} {
		if _, err := exec.LookPath(program); err != nil || !s.lab.Spaces() {
			b.Skip("needs root, and: apt-get install nginx-light haproxy")
		}
	}
	fault, app := s.write(b, "fault", ""), lab.App(b, "traffic.js")
	nodes := s.lab.Cluster()
	s.nodes = nodes
	nodes[0].Must("start", append(flags, "-n", "web", "-i", fmt.Sprint(traffic.Workers), "-path", "/", "-env", "FAULT_FILE="+fault,
		"-env", startDelay, app)...)
	var upstreams, workers []string
	for _, n := range nodes {
		env := []string{"env", "SERVER=" + n.Name, "FAULT_FILE=" + fault, startDelay}
		start(b, n.Host, append(env, fmt.Sprint("APP_PORT=", clusterPort), fmt.Sprint("FORK=", traffic.Workers), "node", app)...)
		upstreams = append(upstreams, fmt.Sprintf("server %s:%d;", n.IP, clusterPort))
		for i := range traffic.Workers {
			start(b, n.Host, append(env, fmt.Sprint("APP_PORT=", workerPort+i), fmt.Sprint("WORKER=", i),
				"sh", "-c", `while :; do node "$0" 2>/dev/null; done`, app)...)
			workers = append(workers, fmt.Sprintf(" server %s-%d %s:%d", n.Name, i, n.IP, workerPort+i))
		}
	}
	s.front = s.lab.AddHost()
	nginxConf := s.write(b, "nginx.conf", fmt.Sprintf(nginxFile, s.dir, strings.Join(upstreams, " "), nginxPort))
	start(b, s.front, "nginx", "-e", "stderr", "-c", nginxConf)
	start(b, s.front, "haproxy", "-f", s.write(b, "haproxy.cfg", haproxyDefaults+sections(workers)))
	time.Sleep(3 * time.Second) // wait for startup and HAProxy's health checks
	return s
}

const nginxFile = `daemon off; pid %s/nginx.pid; error_log /dev/null; worker_rlimit_nofile 16384; events { worker_connections 8192; }
http { access_log off; upstream app { %s keepalive 64; }
  server { listen %d; location / { proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection ""; } } }`

const haproxyDefaults = "global\n maxconn 4000\ndefaults\n mode http\n balance leastconn\n http-reuse always\n" +
	" timeout connect 2s\n timeout client 30s\n timeout server 30s\n"

func tuneForScenarios(workers []string) string {
	var text strings.Builder
	for i, s := range traffic.Scenarios() {
		fmt.Fprintf(&text, "listen %s\n bind :%d\n", s.Name, firstHAProxy+i)
		if t := s.HAProxy; t.MaxConn > 0 {
			fmt.Fprintf(&text, " timeout queue %d\n default-server maxconn %d\n", t.QueueTimeout.Milliseconds(), t.MaxConn)
		} else if t.ObserveErrors {
			text.WriteString(" option httpchk GET /\n timeout check 500ms\n")
			text.WriteString(" default-server check inter 500ms observe layer7 error-limit 5 on-error mark-down\n")
		}
		text.WriteString(strings.Join(workers, "\n") + "\n")
	}
	return text.String()
}

func (s *testbed) write(b *testing.B, name, text string) string {
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		b.Error(err)
	}
	return path
}

// start runs a program on a host until the benchmark ends.
func start(b *testing.B, h *lab.Host, args ...string) *exec.Cmd {
	c := h.Command(args[0], args[1:]...)
	c.Stderr, c.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setpgid: true}
	if err := c.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = syscall.Kill(-c.Process.Pid, syscall.SIGKILL)
		_ = c.Wait() // it was killed
	})
	return c
}

// measure spreads a scenario's requests over the given entry addresses.
func (s *testbed) measure(b *testing.B, scenario traffic.Scenario, entries ...string) *traffic.Result {
	s.write(b, "fault", faultyName+" "+string(scenario.Fault))
	time.Sleep(500 * time.Millisecond) // the workers read the file every 200 ms
	if scenario.Fault == traffic.Recover {
		defer time.AfterFunc(traffic.RecoversAt, func() { s.write(b, "fault", "") }).Stop()
	}
	c := newClient(s.lab)
	defer c.CloseIdleConnections()
	return send(c, scenario.Requests(*length, 1), scenario.Timeout, func(r traffic.Request) string {
		entry := entries[r.Ingress%len(entries)]
		return "http://" + entry + r.FormatURL(entry)
	})
}

// BenchmarkScenarios prints a row for each scenario: the share of good answers and their p95, for each contender.
func BenchmarkScenarios(b *testing.B) {
	s := newTestbed(b, nil, tuneForScenarios)
	var sites []string
	for i := range traffic.Servers {
		sites = append(sites, s.lab.Host(i+1).IP+":80")
	}
	fmt.Println("| scenario | meshnode, one entry | three entries | NGINX and `cluster` | HAProxy, tuned for the row | missed |")
	for i, scenario := range traffic.Scenarios() {
		b.Run(scenario.Name, func(b *testing.B) {
			row := fmt.Sprintf("| `%s`: %s |", scenario.Name, scenario.Description)
			// NGINX runs last, because its workers keep processing requests that clients have abandoned.
			one, haproxy := s.measure(b, scenario, sites[0]), s.measure(b, scenario, fmt.Sprint(s.front.IP, ":", firstHAProxy+i))
			all, nginx := s.measure(b, scenario, sites...), s.measure(b, scenario, fmt.Sprint(s.front.IP, ":", nginxPort))
			for _, r := range []*traffic.Result{one, all, nginx, haproxy} {
				row += fmt.Sprintf(" %.1f %%, %d ms |", 100*r.SuccessRate(), r.P95().Milliseconds())
			}
			for _, r := range []*traffic.Result{one, all} {
				row += " " + scenario.Goal.Check(r.SuccessRate(), haproxy.SuccessRate(), r.P95(), haproxy.P95())
			}
			fmt.Println("\n" + row + " |")
		})
	}
}
