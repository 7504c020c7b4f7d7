package node

import (
	"testing"
	"time"

	"meshnode/store/spec"
)

// A stopping server waits for forwarded connections only as long as the longest drain time of its apps, and at most a minute.
func TestForwardDrain(t *testing.T) {
	appsWithDrain := func(seconds ...float64) map[string]spec.App {
		out := make(map[string]spec.App)
		for i, s := range seconds {
			out[string(rune('a'+i))] = spec.App{Timeouts: spec.Timeouts{Drain: s}}
		}
		return out
	}
	for _, c := range []struct {
		apps map[string]spec.App
		want time.Duration
	}{{appsWithDrain(), 0}, {appsWithDrain(5, 2.5), 5 * time.Second}, {appsWithDrain(1800, 5), time.Minute}} {
		if got := forwardDrainTimeout(spec.NewApps(c.apps)); got != c.want {
			t.Errorf("%v, want %v", got, c.want)
		}
	}
}
