package dataplane

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"meshnode/store/spec"
)

// A failure to open a port is reported only while an app still wants that port.
func TestFaultsEndWithTheirCause(t *testing.T) {
	r := newRoutes(base{}, nil, forgetful{})
	errInUse := errors.New("held by another program")
	remaining := func(c *spec.Cluster) string {
		r.pruneFaults(c)
		var out []string
		for k := range r.faults() {
			out = append(out, k.app+" "+k.key)
		}
		slices.Sort(out)
		return strings.Join(out, ", ")
	}
	apps := map[string]spec.App{
		"web":  {Name: "web", Listen: []string{":3000", ":53/udp"}},
		"node": {Name: "node"}, // its workers ask for 4000
		"gone": {Name: "gone", Listen: []string{":5000"}},
	}
	r.fault[listenKey{"web", "null:3000:4"}], r.fault[listenKey{"web", ":53:udp6"}] = errInUse, errInUse
	r.fault[listenKey{"gone", "null:5000:4"}], r.fault[listenKey{"node", "null:4000:4"}] = errInUse, errInUse
	r.recordRequester(listenKey{"node", "null:4000:4"}, "node/0#1")
	if got := remaining(&spec.Cluster{Apps: spec.NewApps(apps)}); got != "gone null:5000:4, node null:4000:4, web :53:udp6, "+
		"web null:3000:4" {
		t.Errorf("all are wanted: %s", got)
	}
	apps = maps.Clone(apps)
	apps["web"] = spec.App{Name: "web", Listen: []string{":3001"}}
	apps["gone"] = spec.App{Name: "gone", Listen: []string{":5000"}, Stopped: true}
	if got := remaining(&spec.Cluster{Apps: spec.NewApps(apps)}); got != "node null:4000:4" {
		t.Errorf("one has other ports, one is stopped: %s", got)
	}
	// The fault stays while the failed worker restarts. It ends once another worker is ready without the port.
	r.asked[listenKey{"node", "null:4000:4"}] = requesterExited
	if got := remaining(&spec.Cluster{Apps: spec.NewApps(apps)}); got != "node null:4000:4" {
		t.Errorf("between two starts: %s", got)
	}
	r.ready["node"] = map[string]bool{"node/0#2": true}
	if got := remaining(&spec.Cluster{Apps: spec.NewApps(apps)}); got != "" {
		t.Errorf("another worker is ready: %s", got)
	}
}
