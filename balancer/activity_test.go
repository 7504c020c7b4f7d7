package balancer_test

import (
	"testing"
	"time"

	"meshnode/balancer"
)

// The idle callback fires once, on the first connection that enters the cluster at this node.
func TestIdleEndsWithAConnection(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		place    func(b *balancer.Balancer, p *balancer.Picker)
		endsIdle bool
	}{
		"placed here": {func(_ *balancer.Balancer, p *balancer.Picker) { _, _ = p.Pick(balancer.PickInfo{Now: now}) }, true},
		"placed here by a peer": {func(_ *balancer.Balancer, p *balancer.Picker) {
			_, _ = p.Pick(balancer.PickInfo{Now: now, LocalOnly: true})
		}, false},
		"accepted by a worker":        {func(_ *balancer.Balancer, p *balancer.Picker) { p.SetDirect("w", balancer.Direct{Taken: 8}, now) }, true},
		"a worker without a new one":  {func(_ *balancer.Balancer, p *balancer.Picker) { p.SetDirect("w", balancer.Direct{Taken: 7}, now) }, false},
		"something else to attend to": {func(b *balancer.Balancer, _ *balancer.Picker) { b.MarkActive(now) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := balancer.New("a")
			p := b.Picker("app")
			p.SetWorkers([]balancer.Worker{{ID: "w"}})
			p.SetDirect("w", balancer.Direct{Taken: 7}, now.Add(-time.Minute))
			calls := 0
			if !b.WatchIdle(now, time.Second, func() { calls++ }) {
				t.Fatal("it is not idle after a minute")
			}
			c.place(b, p)
			c.place(b, p)
			if want := map[bool]int{true: 1}[c.endsIdle]; calls != want || b.WatchIdle(now, time.Second, func() {}) == c.endsIdle {
				t.Errorf("told %d times; idle: %v", calls, b.WatchIdle(now, time.Second, func() {}))
			}
			if later := now.Add(time.Second); !b.WatchIdle(later, time.Second, func() {}) {
				t.Error("it is not idle a second later")
			}
		})
	}
}
