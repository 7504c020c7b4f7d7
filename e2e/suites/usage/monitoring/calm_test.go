package monitoring

import (
	"flag"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

var mixedLoadTime = flag.Duration("calm", time.Hour, "how long TestMixedLoadIsNotSlow runs")

func TestMixedLoadIsNotSlow(t *testing.T) {
	if !suite.Full() {
		t.Skip("takes an hour: make test-monitoring")
	}
	lab.Beside(t)
	c := startCluster(t, 3)
	n, random := c.nodes[0], rand.New(rand.NewPCG(51, 1))
	service := "UPSTREAM=http://" + c.serveAfter(func() time.Duration { return time.Duration((40 + rand.ExpFloat64()*40) * 1e6) })
	queue := "SUBSCRIBE=http://" + c.serveAfter(func() time.Duration { return rand.N(5 * time.Second) })
	c.startShop(asSite("-env", service, "-env", queue)...)
	n.Must("start", "-n", "plain", "-i", "1", "-env", "PORT=3001", "-env", service, "-env", queue, lab.App(t, "slowable.js"))
	n.Must("start", "-n", "job", "-total", "1", "-no-autorestart", "-cron-restart", "* * * * *", "-settle", "0", "sleep", "--", "5")
	var pages, reports, polls []*load
	for _, port := range []int{80, 3001} {
		pages, reports = append(pages, c.startLoad(port, 10, "/")), append(reports, c.startLoad(port, 1, "/?wait=1500"))
		polls = append(polls, c.startLoad(port, 2, "/?wait=25000"))
	}
	rounds := 0
	for end := time.Now().Add(*mixedLoadTime); time.Now().Before(end); rounds++ {
		for i := range pages {
			pages[i].rate.Store(2 + random.Int64N(20))
			reports[i].rate.Store(1 + random.Int64N(3))
			polls[i].rate.Store(1 + random.Int64N(6))
		}
		if c.awaitSeconds(pages[0], 60); rounds%5 == 4 {
			n.Must("reload", []string{"shop", "plain"}[rounds/5%2])
		}
	}
	if found := c.listMessages(api.FindingSlow); len(found) > 0 || strings.Contains(n.Must("events", "-since", "2h").Out, "is slow") {
		t.Errorf("%+v", found)
	}
	t.Logf("%d changes of the load, %d requests", rounds,
		pages[0].sent.Load()+pages[1].sent.Load()+polls[0].sent.Load()+polls[1].sent.Load()+
			reports[0].sent.Load()+reports[1].sent.Load())
}
