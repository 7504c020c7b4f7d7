package scenarios

import (
	"flag"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/balancer/sim/traffic"
	"meshnode/e2e/lab"
	"meshnode/e2e/support/crowd"
)

var socketsLength = flag.Duration("sockets-length", 100*time.Second, "for how long BenchmarkSockets counts after its event")

// The clients arrive during 15 s, and the event is at 20 s.
const arrivalTime, eventTime, lastSpan, downTime = 15 * time.Second, 20 * time.Second, 15 * time.Second, 10 * time.Second

// socketScenario is an event in a cluster whose servers have two workers each. A message takes 7.5 ms.
type socketScenario struct {
	name             string
	servers, clients int
	every            time.Duration
	loginMS          int
	event            func(socketCluster)
	isMet            func(all, last crowd.Figures) bool
}

// socketCluster is meshnode, or HAProxy before plain workers.
type socketCluster interface {
	addServer()
	restartLastServer()
	reload()
}

func listSocketScenarios() []socketScenario {
	recovers := func(all, last crowd.Figures) bool {
		return last.Messages >= 0.99 &&
			all.Pages >= 0.99 &&
			all.Reconnects <= 0.7 &&
			all.Abrupt == 0
	}
	return []socketScenario{
		{"grow", 2, 550, time.Second, 5, func(c socketCluster) { c.addServer(); c.addServer() }, recovers},
		{"return", 3, 550, time.Second, 5, socketCluster.restartLastServer, recovers},
		{"deploy", 3, 3000, 20 * time.Second, 15, socketCluster.reload, func(all, _ crowd.Figures) bool {
			return all.Peak <= 0.1 &&
				all.Abrupt == 0 &&
				all.Pages == 1 &&
				all.Reconnects == 1 &&
				all.MostReconnects == 1
		}},
		{"calm", 3, 550, time.Second, 5, func(socketCluster) {}, func(all, _ crowd.Figures) bool { return all.Reconnects == 0 }},
	}
}

func (s socketScenario) listEnv() []string {
	return []string{"MESSAGE_MS=7.5", "PAGE_MS=5", fmt.Sprint("LOGIN_MS=", s.loginMS), startDelay}
}

// BenchmarkSockets keeps WebSockets open while the cluster changes, beside 60 page requests a second.
func BenchmarkSockets(b *testing.B) {
	for _, s := range listSocketScenarios() {
		b.Run(s.name+"/meshnode", func(b *testing.B) {
			c := newMeshCluster(b, s)
			all, last := s.measure(c.lab, c, c.nodes[0].IP+":80", c.nodes[1].IP+":80")
			restarts := c.countRestarts()
			if !s.isMet(all, last) || restarts > 0 {
				b.Errorf("the goal is missed; %d workers were restarted", restarts)
			}
		})
		if s.name == "grow" || s.name == "return" {
			b.Run(s.name+"/haproxy", func(b *testing.B) {
				c := newProxyCluster(b, s)
				s.measure(c.lab, c, fmt.Sprint(c.lab.Host(1).IP, ":", firstHAProxy))
			})
		}
	}
}

func (s socketScenario) measure(l *lab.Lab, c socketCluster, entries ...string) (all, last crowd.Figures) {
	clients := crowd.Start(l, crowd.Options{Entries: entries, Clients: s.clients, Arrival: arrivalTime, Every: s.every, Pages: 60})
	defer clients.Stop()
	time.Sleep(eventTime) // the scenario's schedule is the same for each contender
	begun := time.Now()
	end := begun.Add(*socketsLength)
	s.event(c)
	time.Sleep(time.Until(end.Add(crowd.InTime))) // the last counted message gets its time
	all, last = clients.Measure(begun, end), clients.Measure(end.Add(-lastSpan), end)
	fmt.Printf("\n%s: %s; messages of the last %v: %.1f %%\n", s.name, all, lastSpan, 100*last.Messages)
	return all, last
}

type meshCluster struct {
	b     *testing.B
	lab   *lab.Lab
	nodes []*lab.Node
}

func newMeshCluster(b *testing.B, s socketScenario) *meshCluster {
	lab.NeedNode(b)
	c := &meshCluster{b: b, lab: lab.New(b, s.servers)}
	c.nodes = c.lab.Cluster()
	flags := []string{"-n", "shop", "-i", fmt.Sprint(traffic.Workers), "-path", "/"}
	for _, variable := range s.listEnv() {
		flags = append(flags, "-env", variable)
	}
	c.nodes[0].Must("start", append(flags, lab.App(b, "live.js"))...)
	return c
}

func (c *meshCluster) addServer() { c.lab.AddHost().Start("-join", c.nodes[0].IP+":7946") }

func (c *meshCluster) reload() { c.nodes[0].Must("reload", "shop") }

func (c *meshCluster) restartLastServer() {
	n := c.nodes[len(c.nodes)-1]
	err := n.Stop(time.Minute)
	if err != nil {
		c.b.Fatal(err)
	}
	time.Sleep(downTime) // the outage is part of the scenario
	n.Restart()
}

func (c *meshCluster) countRestarts() (restarts uint64) {
	workers, err := c.nodes[0].Workers()
	if err != nil {
		c.b.Fatal(err)
	}
	for _, w := range workers {
		restarts += w.Restarts
	}
	return restarts
}

// proxyCluster has HAProxy on its first host. It balances by least connections, and learns of new servers by its health checks.
type proxyCluster struct {
	b        *testing.B
	lab      *lab.Lab
	scenario socketScenario
	workers  []*exec.Cmd
}

func newProxyCluster(b *testing.B, s socketScenario) *proxyCluster {
	const mostServers = 4
	needPrograms(b, "node", "haproxy")
	c := &proxyCluster{b: b, lab: lab.New(b, 1+mostServers), scenario: s}
	var config strings.Builder
	fmt.Fprintf(&config, "%slisten shop\n bind :%d\n timeout tunnel 1h\n", haproxyDefaults, firstHAProxy)
	for i := range mostServers * traffic.Workers {
		fmt.Fprintf(&config, " server w%d %s:%d check inter 1s\n", i, c.lab.Host(2+i/traffic.Workers).IP, workerPort+i%traffic.Workers)
	}
	for range s.servers {
		c.addServer()
	}
	start(b, c.lab.Host(1), "haproxy", "-f", (&testbed{dir: b.TempDir()}).write(b, "haproxy.cfg", config.String()))
	time.Sleep(4 * time.Second) // for the workers' start and two health checks
	return c
}

func (c *proxyCluster) addServer() {
	h := c.lab.Host(2 + len(c.workers)/traffic.Workers)
	for i := range traffic.Workers {
		args := append(append([]string{"env"}, c.scenario.listEnv()...), fmt.Sprint("APP_PORT=", workerPort+i), "node",
			lab.App(c.b, "live.js"))
		c.workers = append(c.workers, start(c.b, h, args...))
	}
}

func (c *proxyCluster) reload() { c.b.Fatal("HAProxy does not replace workers") }

func (c *proxyCluster) restartLastServer() {
	first := len(c.workers) - traffic.Workers
	for _, worker := range c.workers[first:] {
		_ = worker.Process.Signal(syscall.SIGTERM) // it may have crashed
	}
	c.workers = c.workers[:first]
	time.Sleep(downTime) // the outage is part of the scenario
	c.addServer()
}

func needPrograms(b *testing.B, programs ...string) {
	for _, program := range programs {
		_, err := exec.LookPath(program)
		if err != nil {
			b.Skip("needs ", program)
		}
	}
}
