package faults

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/bench/load"
	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// newLoadRunner returns a function that sends rate requests a second for a duration, with a client timeout of 15 s.
func newLoadRunner(t *testing.T, o load.Options) func(rate int, duration time.Duration) load.Report {
	o.Seed, o.Timeout, o.Late = 1, 15*time.Second, time.Second
	return func(rate int, duration time.Duration) load.Report {
		o.Rate, o.Duration = rate, duration
		rep, err := load.Run(o)
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%d/s for %v: %d of %d lost %v, p50 %.1f p99 %.1f ms", rate, duration, rep.Failed, rep.Sent, rep.Classes, rep.P50, rep.P99)
		return rep
	}
}

// Two seconds after a minute of threefold overload, latency is normal again, no server was declared dead and no worker was replaced.
func TestOverloadIsOverSoon(t *testing.T) {
	suite.Covers(t, 61)
	lab.Alone(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "2", "-max-connections", "2", lab.App(t, "plain.js"))
	before := traffic.Owners(t, nodes[0])
	run := newLoadRunner(t, load.Options{Addr: nodes[0].IP + ":3000", More: []string{nodes[1].IP + ":3000", nodes[2].IP + ":3000"},
		Dial: l.Dial, Work: load.Work{Mean: 40 * time.Millisecond}})
	baseline := run(100, 3*time.Second) // 12 slots of 40 ms serve 300 a second
	overload := run(900, time.Minute)
	if served := float64(overload.Sent-overload.Failed) / time.Minute.Seconds(); served < 200 {
		t.Errorf("%.0f a second were served while too many came", served)
	}
	run(100, 2*time.Second)
	after := run(100, 5*time.Second)
	if after.Failed > 0 || after.P99 > 2*baseline.P99+50 {
		t.Errorf("two seconds later %d are lost, and the p99 is %.1f ms; it was %.1f", after.Failed, after.P99, baseline.P99)
	}
	if now := traffic.Owners(t, nodes[0]); !maps.Equal(before, now) {
		t.Errorf("the workers were %v and are %v", before, now)
	}
	nodes[0].Voters(5*time.Second, 3, 3)
	for _, n := range nodes {
		if line := suite.LineWith(n.Output(), "member failed"); line != "" {
			t.Errorf("%s has declared a server dead: %s", n.Name, line)
		}
	}
	suite.Measured(t, 61, "2 s later %d lost, p99 %.0f ms (before %.0f)", after.Failed, after.P99, baseline.P99)
}

// cpuBoundApp serves the load generator's requests one at a time, spinning for the requested number of microseconds.
const cpuBoundApp = `require('http').createServer((req, res) => {
  const url = new URL(req.url, 'http://app');
  for (const end = performance.now() + Number(url.searchParams.get('us')) / 1000; performance.now() < end; );
  res.end('answer ' + url.searchParams.get('n') + ' from ' + process.pid + '\n');
}).listen(3000);
`

// Excess load is shed even if workers accept connections directly. Otherwise they would accept everything and respond too late.
func TestWorkersAreNotBuried(t *testing.T) {
	suite.Covers(t, 69)
	lab.Alone(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	script := filepath.Join(t.TempDir(), "computes.js")
	if err := os.WriteFile(script, []byte(cpuBoundApp), 0o644); err != nil {
		t.Fatal(err)
	}
	n.Must("start", "-n", "web", "-i", "2", script)
	run := newLoadRunner(t, load.Options{Addr: n.IP + ":3000", Dial: l.Dial, Work: load.Work{Mean: 10 * time.Millisecond}})
	overload := run(600, 30*time.Second) // capacity is 200 requests a second on an idle machine
	if overload.Least < 100 || overload.P99 > 6000 {
		t.Errorf("%.0f answers a second in the worst five, p99 %.0f ms, while three times as many came as can be served", overload.Least,
			overload.P99)
	}
	if out := n.Must("status").Out; !strings.Contains(out, "web on h1 has turned away") {
		t.Errorf("status says nothing of it:\n%s", out)
	}
	time.Sleep(2 * time.Second) // the allowed recovery time
	after := run(50, 5*time.Second)
	if after.Failed > 0 || after.P99 > 500 {
		t.Errorf("two seconds later %d are lost, and the p99 is %.1f ms", after.Failed, after.P99)
	}
	suite.Measured(t, 69, "at least %.0f of 200 answers a second; 2 s later p99 %.0f ms", overload.Least, after.P99)
}
