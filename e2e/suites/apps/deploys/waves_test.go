package deploys

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

func TestWavesLoseNothingAndBeginWithOneWorker(t *testing.T) {
	p, nodes := newProject(t, 3, "name: shop, script: server.js, instances: 4")
	p.Release("{}", 0)
	load := suite.LoadOn(t, 200, p.Lab, nodes)
	p.Release("2-breaks-shop", 2)
	if starts := strings.Count(fmt.Sprint(p.Recorded("starts")), "breaks"); starts != 1 {
		t.Errorf("%d workers of the broken release were started", starts)
	}
	ended, maxMixed := make(chan lab.Result, 1), 0
	go func() { ended <- p.N.Run("reload", "shop") }()
	for len(ended) == 0 {
		byNode, err := suite.Versions(nodes[1])
		if err != nil {
			t.Fatal(err)
		}
		mixed := 0
		for _, releases := range byNode {
			mixed += len(releases) - 1
		}
		maxMixed = max(maxMixed, mixed)
	}
	if r := <-ended; r.Code != 0 || maxMixed < 2 {
		t.Errorf("exit %d; at most %d servers changed at a time\n%s%s", r.Code, maxMixed, r.Out, r.Err)
	}
	suite.Lost(t, "a refused release and a reload in waves", load)
}

func TestSiteThatAnswers500GoesBack(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, script: server.js, paths: [/]", mailerApp)
	p.Release("{}", 0)
	load := lab.StartLoad(30, []*http.Client{p.Lab.Client(false)}, []string{p.N.URL(80, "/")})
	defer load.Stop()
	project.ExpectText(t, p.Release("2-answers-500", 2, "-no-trial"), "requests failed, and 0 of")
	p.ExpectAnswer(80, "/", "{}")
	p.ExpectAnswer(3001, "/", "{}")
}

// BenchmarkWaves compares the reload time of eight workers per server with that of one, alternating on the same servers.
func BenchmarkWaves(b *testing.B) {
	lab.NeedNode(b)
	for _, servers := range []int{1, 3} {
		b.Run(fmt.Sprint(servers, "-servers"), func(b *testing.B) {
			n := lab.New(b, servers).Cluster()[0]
			took := make(map[string][]time.Duration)
			for i, workers := range []string{"1", "8"} {
				n.Must("start", "-n", "web"+workers, "-i", workers, lab.App(b, "release.js"), "--", fmt.Sprint(3000+i))
			}
			for b.Loop() {
				for _, app := range []string{"web1", "web8"} {
					begun := time.Now()
					n.Must("reload", app)
					took[app] = append(took[app], time.Since(begun))
				}
			}
			few, many := traffic.Percentile(took["web1"], 50).Seconds(), traffic.Percentile(took["web8"], 50).Seconds()
			b.ReportMetric(few, "s/few")
			b.ReportMetric(many, "s/many")
			b.ReportMetric(many/few, "ratio")
		})
	}
}
