package scale

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// checkRatio fails the test if a large case costs more than limit times what the small case of the same run costs.
func checkRatio[T time.Duration | int](t *testing.T, what string, small, large T, limit float64) {
	t.Helper()
	ratio := float64(large) / float64(small)
	t.Logf("%s: %.2f times as much", what, ratio)
	if small <= 0 || ratio > limit {
		t.Errorf("%s: %v against %v, want at most %v times as much", what, large, small, limit)
	}
}

func median(times []time.Duration) time.Duration { return traffic.Percentile(times, 50) }

// scaleCluster starts a cluster, and logs the load average when the test ends.
func scaleCluster(t *testing.T, servers int) (*lab.Lab, []*lab.Node) {
	t.Helper()
	l := lab.New(t, servers)
	if !l.Spaces() {
		t.Skip("needs root, for network namespaces")
	}
	t.Cleanup(func() {
		load, _ := os.ReadFile("/proc/loadavg")
		t.Logf("load average: %.4s", load)
	})
	return l, l.Cluster()
}

// newCommand returns a meshnode command without a timeout.
func newCommand(t *testing.T, n *lab.Node, args ...string) *exec.Cmd {
	c := exec.CommandContext(t.Context(), lab.Binary(t), args...)
	c.Env = append(os.Environ(), "MESHNODE_DATA_DIR="+n.Dir, "XDG_CACHE_HOME="+n.Dir+"-cache")
	return c
}

// timeCommand runs a meshnode command that must succeed, and returns its wall time and CPU time.
func timeCommand(t *testing.T, n *lab.Node, args ...string) (wall, cpu time.Duration) {
	t.Helper()
	c, begun := newCommand(t, n, args...), time.Now()
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out[max(0, len(out)-4000):])
	}
	cpu = c.ProcessState.UserTime() + c.ProcessState.SystemTime()
	return time.Since(begun).Round(time.Millisecond), cpu.Round(time.Millisecond)
}

func totalCPU(nodes []*lab.Node) (sum time.Duration) {
	for _, n := range nodes {
		sum += n.CPU()
	}
	return sum
}

// TestAtScaleConnections compares the latency of requests that h1 forwards to h2, in clusters of 5 and of 1,000 apps.
func TestAtScaleConnections(t *testing.T) {
	sizes := []int{5, 1000}
	var labs [2]*lab.Lab
	for k, size := range sizes {
		l, nodes := scaleCluster(t, 3)
		apps := fixture.NewStaticSites(t, size, fixture.AppKeys{"on": fixture.AppKeys{"nodes": []string{"h2"}}})
		for i, app := range apps {
			delete(app, "hosts")
			delete(app, "tls")
			app["listen"] = 10000 + i
		}
		timeCommand(t, nodes[0], "apply", "-detach", fixture.WriteAppFile(t, apps))
		suite.Ready(t, nodes[0], size, 2*time.Minute)
		labs[k] = l
		for i := range size {
			if err := traffic.CheckAnswer(t, l.Client(true), l.Host(1).URL(10000+i, "/no/file"), "", "hello"); err != nil {
				t.Fatal(err)
			}
		}
	}
	var times [2][]time.Duration
	for i := range 3000 {
		for k, l := range labs {
			time.Sleep(2 * time.Millisecond) // spreads the connections over many load reports
			port := 10000 + i%5*(sizes[k]/5) // five apps in both clusters, so that their file caches are equally warm
			begun := time.Now()
			if err := traffic.CheckAnswer(t, l.Client(true), l.Host(1).URL(port, "/no/file"), "", "hello"); err != nil {
				t.Fatal(err)
			}
			times[k] = append(times[k], time.Since(begun))
		}
	}
	for k, size := range sizes {
		t.Logf("%d apps: median %v, p99 %v", size, traffic.Percentile(times[k], 50), traffic.Percentile(times[k], 99))
	}
	checkRatio(t, "a request among 1,000 apps", median(times[0]), median(times[1]), 1.5)
}

// TestAtScaleChanges measures plan and reload, in turn in a cluster of 5 static sites and in one of 300.
func TestAtScaleChanges(t *testing.T) {
	sizes := []int{5, 300}
	var clusters [2][]*lab.Node
	var files [2]string
	for k, size := range sizes {
		_, clusters[k] = scaleCluster(t, 3)
		n := clusters[k][0]
		files[k] = fixture.WriteAppFile(t, fixture.NewStaticSites(t, size, nil))
		timeCommand(t, n, "apply", "-detach", files[k])
		suite.Ready(t, n, 3*size, 2*time.Minute)
		t.Logf("%d sites: %d processes and %d MiB on a server", size, len(n.Processes()), n.Usage().RSS>>20)
	}
	var plans, planCPU, reloads, idle [2][]time.Duration
	for range 10 { // warm-up: servers poll new apps until their next resync, for up to 10 s
		for _, nodes := range clusters {
			timeCommand(t, nodes[0], "reload", fixture.LongName(0))
		}
	}
	for range 21 {
		for k, nodes := range clusters {
			before, other := totalCPU(nodes), totalCPU(clusters[1-k])
			timeCommand(t, nodes[0], "reload", fixture.LongName(0))
			reloads[k] = append(reloads[k], totalCPU(nodes)-before)
			idle[1-k] = append(idle[1-k], totalCPU(clusters[1-k])-other)
		}
	}
	for range 7 { // separate, so that a plan's garbage collection is not charged to a reload
		for k, nodes := range clusters {
			wall, cpu := timeCommand(t, nodes[0], "plan", files[k])
			plans[k], planCPU[k] = append(plans[k], wall), append(planCPU[k], cpu)
		}
	}
	for k, size := range sizes {
		t.Logf("%d sites: plan %v (CPU %v); CPU of three servers in a reload %v, and idle for as long %v",
			size, median(plans[k]), median(planCPU[k]), median(reloads[k]), median(idle[k]))
	}
	checkRatio(t, "CPU time of one site's reload among 300 sites", median(reloads[0]), median(reloads[1]), 2)
	// A plan has to read each site, but must grow more slowly than their number.
	checkRatio(t, "a plan of 60 times as many sites", median(plans[0]), median(plans[1]), 20)
}

// TestAtScaleApply changes a variable of one of 50 Node.js apps, and then of all. Each has a worker on each of three servers.
func TestAtScaleApply(t *testing.T) {
	lab.NeedNode(t)
	_, nodes := scaleCluster(t, 3)
	script := lab.App(t, "port.js")
	file := func(first, others string) string {
		var apps []fixture.AppKeys
		for i := range 50 {
			version := others
			if i == 0 {
				version = first
			}
			apps = append(apps, fixture.AppKeys{"name": fixture.LongName(i), "script": script, "cwd": filepath.Dir(script), "instances": 1,
				"mode": "port", "listen": 10000 + i, "env": fixture.AppKeys{"VERSION": version}})
		}
		return fixture.WriteAppFile(t, apps)
	}
	started, _ := timeCommand(t, nodes[0], "apply", file("1", "1"))
	one, _ := timeCommand(t, nodes[0], "apply", file("2", "1"))
	all, _ := timeCommand(t, nodes[0], "apply", file("3", "3"))
	t.Logf("50 apps: started in %v, one changed in %v, all changed in %v", started, one, all)
	// One after the other, they would take 50 times as long.
	checkRatio(t, "a change of 50 apps", one, all, 15)
}

// TestAtScaleIdle compares idle clusters with 5 and with 1,000 stopped apps.
func TestAtScaleIdle(t *testing.T) {
	sizes := []int{5, 1000}
	var clusters [2][]*lab.Node
	for k, size := range sizes {
		_, clusters[k] = scaleCluster(t, 3)
		var apps []fixture.AppKeys
		for i := range size {
			apps = append(apps, fixture.AppKeys{"name": fixture.LongName(i), "script": "/bin/sleep", "args": "9", "interpreter": "none",
				"autostart": false})
		}
		timeCommand(t, clusters[k][0], "apply", "-detach", fixture.WriteAppFile(t, apps))
	}
	const rest, span = 20 * time.Second, time.Minute
	time.Sleep(rest)
	before := []time.Duration{totalCPU(clusters[0]), totalCPU(clusters[1])}
	time.Sleep(span)
	var used [2]time.Duration
	for k, nodes := range clusters {
		used[k] = (totalCPU(nodes) - before[k]) / 3
		t.Logf("%d stopped apps: CPU of a server %v a minute; resident %d, %d and %d MiB", sizes[k],
			used[k].Round(time.Millisecond),
			nodes[0].Usage().RSS>>20, nodes[1].Usage().RSS>>20, nodes[2].Usage().RSS>>20)
	}
	checkRatio(t, "idle CPU time beside 1,000 stopped apps", used[0], used[1], 2)
	checkRatio(t, "resident memory with them", clusters[0][0].Usage().RSS, clusters[1][0].Usage().RSS, 2)
}

// TestAtScaleLogs searches 2 GB of output on another server, for three lines: the first, one in the middle, and the last.
func TestAtScaleLogs(t *testing.T) {
	_, nodes := scaleCluster(t, 2)
	var part strings.Builder
	for i := range 100_000 { // 10 MB
		fmt.Fprintf(&part, "%07d GET /some/path/of/a/shop?session=%016x 200 Mozilla/5.0 (X11; Linux x86_64) 12 ms\n", i, rand.Uint64())
	}
	half := "for i in $(seq 100); do cat " + fixture.WriteFile(t, t.TempDir()+"/part", part.String()) + "; sleep 0.2; done; sleep 2; "
	script := fixture.WriteFile(t, t.TempDir()+"/print.sh", "echo timeout 1; "+half+"echo timeout 2; "+half+"echo timeout 3; sleep 9999")
	nodes[0].Must("apply", fixture.WriteAppFile(t, []fixture.AppKeys{{"name": "big", "script": script,
		"on": fixture.AppKeys{"nodes": []string{"h2"}}, "log_rotate": fixture.AppKeys{"keep": 100, "cap": "4G"}}}))
	lab.Eventually(t, 5*time.Minute, func() error {
		time.Sleep(time.Second)
		if last := nodes[0].Must("logs", "-n", "1", "big").Out; !strings.Contains(last, "timeout 3") {
			return errors.New(last)
		}
		return nil
	})
	var all, compressed []string
	for range 90 { // compression lags behind, and compressed files are the slower case
		all, _ = filepath.Glob(nodes[1].Dir + "/logs/big/*")
		if compressed, _ = filepath.Glob(nodes[1].Dir + "/logs/big/*.gz"); len(all)-len(compressed) <= 3 {
			break
		}
		time.Sleep(time.Second)
	}
	t.Logf("%d files of up to 50 MiB, %d of them compressed", len(all), len(compressed))
	for _, pattern := range []string{"timeout|refused", "(?i)TIMEOUT", `^[a-z]+\s\d$`} {
		c, out := newCommand(t, nodes[0], "logs", "-raw", "-grep", pattern, "big"), new(bytes.Buffer)
		c.Stdout = out
		errs, err := c.StderrPipe()
		begun, cpu := time.Now(), nodes[1].CPU()
		if err = errors.Join(err, c.Start()); err != nil {
			t.Fatal(err)
		}
		var first time.Duration
		progress := 0
		for lines := bufio.NewScanner(errs); lines.Scan(); {
			if strings.HasSuffix(lines.Text(), "timeout 3") {
				first = time.Since(begun)
			}
			progress += strings.Count(lines.Text(), "% searched")
		}
		if err := c.Wait(); err != nil ||
			out.String() != "timeout 1\ntimeout 2\ntimeout 3\n" ||
			first == 0 ||
			progress == 0 {
			t.Errorf("%s: %q, %v", pattern, out, err)
		}
		t.Logf("%s: first match after %v, all after %v (CPU %v), %d lines of progress", pattern,
			first.Round(time.Millisecond), time.Since(begun).Round(time.Millisecond), nodes[1].CPU()-cpu, progress)
	}
}
