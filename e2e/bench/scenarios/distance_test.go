package scenarios

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"testing"
	"time"

	"meshnode/balancer/sim/traffic"
	"meshnode/e2e/lab"
	"meshnode/e2e/lab/wire"
)

const (
	blockTime    = 20 * time.Millisecond
	nearCapacity = float64(traffic.Workers * time.Second / blockTime) // requests a second
	rounds       = 3
)

// Ports of the HAProxy on the near server.
const (
	backupPort = firstHAProxy + iota
	spillPort
)

// BenchmarkDistance has clients enter at a server 1 ms away, with two more servers 30 and 140 ms behind it.
func BenchmarkDistance(b *testing.B) {
	for _, farWorkers := range []int{traffic.Workers, traffic.Workers + 1} {
		b.Run(fmt.Sprint(farWorkers, " workers on each far server"), func(b *testing.B) {
			l := startDistantServers(b, farWorkers)
			near := l.Host(1).IP
			alone, all := near+":80/alone", near+":80"
			backup, spill := fmt.Sprint(near, ":", backupPort), fmt.Sprint(near, ":", spillPort)
			compareInTurn(l, nearCapacity/2, 1, alone, all) // workers compile their code, and nodes learn the service time
			half := compareInTurn(l, nearCapacity/2, rounds, alone, all, backup, spill)
			triple := compareInTurn(l, 3*nearCapacity, 1, all, spill, backup)
			fmt.Println("\n| load | near server alone | meshnode | HAProxy, `backup` | HAProxy, `first` |")
			fmt.Printf("| 50 %% | %s | %s | %s | %s |\n", describe(half[alone]), describe(half[all]), describe(half[backup]),
				describe(half[spill]))
			fmt.Printf("| 300 %% | | %s | %s | %s |\n", describe(triple[all]), describe(triple[backup]), describe(triple[spill]))
			if half[all].SuccessRate() < 1 || float64(half[all].P95()) > 1.1*float64(half[alone].P95()) {
				b.Errorf("at 50 %% load: %s, and with the near server alone %s", describe(half[all]), describe(half[alone]))
			}
			// Equal servers are full at that load, so any burst is more than they can serve.
			if farWorkers > traffic.Workers && triple[all].SuccessRate() < 0.99 {
				b.Errorf("at three times the near server's capacity: %s", describe(triple[all]))
			}
		})
	}
}

func describe(r *traffic.Result) string {
	return fmt.Sprintf("%.1f %%, %.1f ms", 100*r.SuccessRate(), r.P95().Seconds()*1000)
}

func startDistantServers(b *testing.B, farWorkers int) *lab.Lab {
	lab.NeedNode(b)
	_, err := exec.LookPath("haproxy")
	if err != nil {
		b.Skip("needs: apt-get install haproxy")
	}
	s := &testbed{lab: lab.NewWired(b, traffic.Servers), dir: b.TempDir()}
	l, app := s.lab, lab.App(b, "traffic.js")
	l.Cables(nil, l.Host(1), wire.Rule{Delay: time.Millisecond / 2})
	l.Cables(l.Host(1), l.Host(2), wire.Rule{Delay: 15 * time.Millisecond})
	l.Cables(l.Host(1), l.Host(3), wire.Rule{Delay: 70 * time.Millisecond})
	l.Cables(l.Host(2), l.Host(3), wire.Rule{Delay: 70 * time.Millisecond})
	backup := fmt.Sprintf("listen backup\n bind :%d\n option allbackups\n timeout queue 1s\n default-server maxconn 2\n", backupPort)
	spill := fmt.Sprintf("listen spill\n bind :%d\n balance first\n timeout queue 1s\n", spillPort)
	var workers []string
	for i, count := range []int{traffic.Workers, farWorkers, farWorkers} {
		h := l.Host(i + 1)
		s.nodes = append(s.nodes, h.Start("-join", l.Host(1).IP+":7946", "-cores", fmt.Sprint(count)))
		for worker := range count {
			start(b, h, "env", "SERVER="+h.Name, fmt.Sprint("APP_PORT=", workerPort+worker), "node", app)
			addr := fmt.Sprint(h.IP, ":", workerPort+worker)
			line := fmt.Sprintf(" server %s-%d %s", h.Name, worker, addr)
			backup += line + []string{"\n", " backup\n", " backup\n"}[i]
			spill += fmt.Sprintf("%s maxconn %d\n", line, []int{2, 4, 9}[i]) // two requests at the worker, and those on their way
			workers = append(workers, addr)
		}
	}
	start(b, l.Host(1), "haproxy", "-f", s.write(b, "haproxy.cfg", haproxyDefaults+backup+spill))
	s.nodes[0].Voters(30*time.Second, traffic.Servers, traffic.Servers)
	s.nodes[0].Must("start", "-n", "web", "-i", "max", "-path", "/", app)
	s.nodes[0].Must("start", "-n", "alone", "-i", "max", "-on-node", "h1", "-path", "/alone", "-env", "APP_PORT=3001", app)
	lab.Eventually(b, 30*time.Second, func() error {
		running, err := s.nodes[0].Workers()
		if err != nil || len(running) != len(workers)+traffic.Workers {
			return fmt.Errorf("workers: %+v, %w", running, err)
		}
		return nil
	})
	lab.PreferNetwork(b)
	return l
}

// compareInTurn sends the same Poisson arrivals to each entry, round by round, so that a slow phase of the machine meets them all.
func compareInTurn(l *lab.Lab, rate float64, rounds int, entries ...string) map[string]*traffic.Result {
	c := newClient(l)
	defer c.CloseIdleConnections()
	results := make(map[string]*traffic.Result)
	for _, entry := range entries {
		results[entry] = &traffic.Result{Length: *length}
	}
	for round := range rounds {
		random := rand.New(rand.NewPCG(uint64(round), 1))
		var requests []traffic.Request
		for at := time.Duration(0); at < *length; at += time.Duration(random.ExpFloat64() / rate * float64(time.Second)) {
			requests = append(requests, traffic.Request{At: at, Block: blockTime})
		}
		for _, entry := range entries {
			sendInto(results[entry], c, requests, 5*time.Second,
				func(r traffic.Request) string { return "http://" + entry + r.FormatURL(entry) })
		}
	}
	return results
}
