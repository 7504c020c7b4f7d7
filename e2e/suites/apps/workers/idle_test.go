package workers

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

var voluntarySwitches = regexp.MustCompile(`\nvoluntary_ctxt_switches:\s+(\d+)`)

// countWakeUps returns the voluntary context switches of one thread of a process, or of all if thread is "*".
func countWakeUps(t testing.TB, pid int, thread string) (sum int) {
	t.Helper()
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/%s/status", pid, thread))
	if err != nil || len(files) == 0 {
		t.Fatalf("no threads of %d: %v", pid, err)
	}
	for _, file := range files {
		text, _ := os.ReadFile(file) // the thread may have ended
		if m := voluntarySwitches.FindSubmatch(text); m != nil {
			count, _ := strconv.Atoi(string(m[1]))
			sum += count
		}
	}
	return sum
}

// awaitIdle waits for a three-second window in which a worker wakes only for the node's pings, at most four times.
func awaitIdle(t *testing.T, pid int) {
	t.Helper()
	lab.Eventually(t, 40*time.Second, func() error {
		before := countWakeUps(t, pid, strconv.Itoa(pid))
		time.Sleep(3 * time.Second)
		if woken := countWakeUps(t, pid, strconv.Itoa(pid)) - before; woken > 4 {
			return fmt.Errorf("the worker has woken up %d times in 3 s", woken)
		}
		return nil
	})
}

// A worker of an idle app runs no timer. If it hangs while idle, the other worker serves the returning clients.
func TestIdleWorkersRest(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for name, flags := range map[string][]string{"own port": nil, "site": {"-protocol", "http"}} {
		t.Run(name, func(t *testing.T) {
			lab.Beside(t)
			l := lab.New(t, 1)
			n := l.Cluster()[0]
			n.Must("start", append(flags, "-n", "web", "-i", "2", lab.App(t, "plain.js"))...)
			suite.Ready(t, n, 2, 20*time.Second)
			workers, err := n.Workers()
			if err != nil {
				t.Fatal(err)
			}
			awaitIdle(t, workers[0].PID)
			if err := syscall.Kill(workers[0].PID, syscall.SIGSTOP); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = syscall.Kill(workers[0].PID, syscall.SIGCONT) }()
			time.Sleep(2 * time.Second) // the manual promises 1.4 s
			load := lab.StartLoad(100, []*http.Client{l.Client(true)}, []string{n.URL(3000, "/")})
			lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), 100) })
			if sent, failed, served := load.Stop(); len(failed) > 0 || len(served) != 1 {
				t.Errorf("%d of %d failed, served by %v", len(failed), sent, served)
			}
		})
	}
}

// A node process that replaces a killed one must not expect heartbeats from a worker that has no preload script.
func TestWorkerWithoutPreloadOutlivesTheNodeProcess(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster("-no-preload")[0]
	file := fmt.Sprintf("apps: [{name: web, script: %q, instances: 1, health: {hang: 1s}}]", lab.App(t, "plain.js"))
	n.Must("apply", fixture.Script(t, "meshnode.yaml", file))
	before, killed := suite.Pids(t, n), n.Inner()
	if err := syscall.Kill(killed, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, 20*time.Second, func() error {
		if n.Inner() == killed {
			return errors.New("the node process has not been replaced")
		}
		return suite.CheckAgreed(n)
	})
	time.Sleep(4 * time.Second) // long enough for a ping, the 1 s hang timeout and a replacement
	if after := suite.Pids(t, n); !maps.Equal(before, after) {
		t.Errorf("the workers were %v and are %v", before, after)
	}
}

// BenchmarkIdle measures CPU use and wake-ups on three servers with eight idle workers each. An iteration takes ten seconds.
func BenchmarkIdle(b *testing.B) {
	lab.NeedNode(b)
	nodes := lab.New(b, 3).Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "8", lab.App(b, "plain.js"))
	workers, err := nodes[0].Workers()
	if err != nil {
		b.Fatal(err)
	}
	time.Sleep(20 * time.Second) // let V8 finish its garbage collection after startup
	read := func() (cpu, switches, wakeUps float64) {
		for _, n := range nodes {
			cpu += n.CPU().Seconds() * 100 / float64(len(nodes))
			switches += float64(countWakeUps(b, n.Inner(), "*")+countWakeUps(b, n.PID(), "*")) / float64(len(nodes))
		}
		for _, w := range workers {
			wakeUps += float64(countWakeUps(b, w.PID, "*")) / float64(len(workers))
		}
		return cpu, switches, wakeUps
	}
	cpuBefore, switchesBefore, wakeUpsBefore := read()
	for b.Loop() {
		time.Sleep(10 * time.Second)
	}
	cpu, switches, wakeUps := read()
	b.ReportMetric((cpu-cpuBefore)/b.Elapsed().Seconds(), "%CPU/node")
	b.ReportMetric((switches-switchesBefore)/b.Elapsed().Seconds(), "switches/s/node")
	b.ReportMetric((wakeUps-wakeUpsBefore)/b.Elapsed().Seconds(), "wake-ups/s/worker")
}
