package address

import (
	"fmt"
	"net/netip"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestSummarize(t *testing.T) {
	const ip = "10.0.0.100"
	for want, reports := range map[string][]api.LocalAddress{
		"vacant": {{}},
		"owned":  {{Holder: "m"}}, // the owner is cut off from this server
		"owned; the address " + ip + " is on several servers: h0, h1":      {{Owner: true}, {Owner: true}},
		"owned; the address " + ip + " is on h0 and also on the machine m": {{Owner: true, Holder: "m", Foreign: true}},
		"foreign; the address " + ip + " is held by the foreign machine m": {{}, {Holder: "m", Foreign: true}},
		"vacant; the address " + ip + " cannot move to h0, h1: why":        {{Problem: "why"}, {Problem: "why"}},
	} {
		servers := make(map[string]api.LocalStatus)
		for i, r := range reports {
			r.Address = ip
			servers[fmt.Sprint("h", i)] = api.LocalStatus{Addresses: []api.LocalAddress{r}}
		}
		states, warnings := Summarize([]spec.FloatingAddress{{IP: netip.MustParseAddr(ip)}}, servers)
		got := states[0].State
		for _, w := range warnings {
			got += "; " + w.What
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
