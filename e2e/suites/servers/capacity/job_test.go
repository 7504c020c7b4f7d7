package capacity

import (
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// awaitServers waits until the provider has count machines and they match the live cluster members that the job created.
func (p *provider) awaitServers(count int, limit time.Duration) {
	p.t.Helper()
	awaitStatus(p.t, p.first, limit, func(s api.Status) bool {
		var members []string
		for _, m := range s.Members {
			if strings.HasPrefix(m.Node, "scale-") && m.Status == "alive" {
				members = append(members, m.Node)
			}
		}
		return len(members) == count && slices.Equal(p.listNames(), members)
	})
}

func TestJobFollowsTheLoad(t *testing.T) {
	needFullSize(t)
	const cores, rate = 0.4, 12
	p := newProvider(t, cores, 20*time.Second)
	p.first.Must("start", "-n", "shop", "-i", "1", "-host", p.first.IP, "-tls", "off", lab.App(t, "slowable.js"))
	p.deployJob("MAX=6", "CALM=20")
	startLoad := func(rate int) *lab.Load {
		return lab.StartLoad(rate, []*http.Client{p.lab.Client(true), p.lab.Client(false)}, []string{p.first.URL(80, "/?compute=9")})
	}
	runFor := func(load *lab.Load, requests int) *api.Capacity {
		want := load.Sent() + requests
		lab.Eventually(t, 3*time.Minute, func() error { return suite.AtLeast(load.Sent(), want) })
		s, _ := p.first.Status()
		t.Log(s.Capacity)
		return s.Capacity
	}
	usual := startLoad(rate)
	if runFor(usual, 60*rate); len(p.listCreations()) > 0 {
		t.Fatal("a server was created for the usual load")
	}
	tripled, rush := time.Now(), startLoad(2*rate)
	settled, created := runFor(rush, 130*2*rate), p.listCreations()
	needed := int(math.Ceil(settled.Used/(0.6*cores))) - 1 // not counting the permanent server
	if needed < 1 || len(created) < needed || len(created) > needed+1 {
		t.Fatalf("%d servers were created, want %d", len(created), needed)
	}
	t.Logf("%d servers were created for %d, the first after %s", len(created), needed, created[0].Sub(tripled).Round(time.Second))
	suite.CheckTime(t, "the first server is created", created[0].Sub(tripled), 40*time.Second)

	light := startLoad(rate / 2)
	_, failedUsual, _ := usual.Stop()
	_, failedRush, _ := rush.Stop()
	t.Logf("%d requests failed while servers were missing", len(failedUsual)+len(failedRush))
	p.awaitServers(0, 3*time.Minute)
	runFor(light, 5*rate)
	sent, failed, _ := light.Stop()
	if t.Logf("%d of %d requests failed on the way down", len(failed), sent); len(failed) > 0 || len(p.listCreations()) > len(created) {
		t.Errorf("failed: %v; created in all: %d", failed, len(p.listCreations()))
	}
}

func (p *provider) killJob() {
	if pid, err := strconv.Atoi(strings.TrimSpace(p.first.Run("pid", "scale").Out)); err == nil && pid > 0 {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
	}
}

// The autoscaling job leaks no server if it is killed before or after a provider call, during a drain, or while a server is booting that
// will never join. It leaves alone a temporary server that it did not create.
func TestKilledJobLeavesNoOrphan(t *testing.T) {
	lab.Beside(t)
	for _, moments := range [][]string{{"before create", "before remove"}, {"after create", "after remove"}, {"drain"}} {
		t.Run(moments[0], func(t *testing.T) {
			lab.Beside(t)
			p := newProvider(t, 0, time.Second)
			p.lab.AddHost().Start("-node", "spot-1", "-join", p.first.IP, "-temporary")
			var kills sync.Map
			killed := make(chan struct{}, len(moments))
			deployed := make(chan struct{}) // killing the job earlier would fail the deploy
			p.hook = func(moment string) {
				select {
				case <-deployed:
				case <-t.Context().Done():
				}
				if !slices.Contains(moments, moment) {
					return
				}
				if _, done := kills.LoadOrStore(moment, true); !done {
					p.killJob()
					killed <- struct{}{}
				}
			}
			if moments[0] == "after create" {
				p.duds = 1
			}
			p.first.Must("start", "-n", "slow", "-i", "1", "-kill-timeout", "3s", "sh", "--", "-c", "trap '' INT TERM; sleep 1000")
			p.deployJob("MIN=1", "MAX=2", "CALM=1", "BOOT=8")
			close(deployed)
			if moments[0] == "after create" { // the restarted job neither needs nor knows that server
				lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(len(killed), 1) })
			} else {
				p.awaitServers(1, 90*time.Second)
			}
			p.first.Must("change", "scale", "-env", "MIN=0", "-settle", "0")
			if moments[0] == "drain" {
				awaitStatus(t, p.first, time.Minute, func(s api.Status) bool {
					return slices.ContainsFunc(s.Members, func(m api.MemberStatus) bool { return m.Drained })
				})
				p.hook("drain")
			}
			p.awaitServers(0, 90*time.Second)
			for _, moment := range moments {
				if _, done := kills.Load(moment); !done {
					t.Errorf("the job was not killed %s", moment)
				}
			}
			awaitStatus(t, p.first, 10*time.Second, func(s api.Status) bool {
				return slices.ContainsFunc(s.Members, func(m api.MemberStatus) bool {
					return m.Node == "spot-1" && m.Status == "alive" && !m.Drained
				})
			})
		})
	}
}
