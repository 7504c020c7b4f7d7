package doctor

import (
	"context"
	"net"
	"strings"
	"testing"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
)

// open opens a server's TCP and UDP peer ports on loopback and returns its connectivity checker.
func open(t *testing.T, name string, key peerport.Key) prober {
	t.Helper()
	self := peerport.Identity{ID: name + "-0", Name: name, Role: peerport.RoleServer}
	// On 127.0.0.1, another package's test may have the UDP port of this number.
	port, err := peerport.Open(peerport.Options{Bind: "127.0.0.79:0", Key: &key, Self: self})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { port.Close() })
	packets, err := net.ListenPacket("udp", port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	marks, read := mesh.NewUDPProber(packets), make(chan struct{})
	go func() {
		defer close(read)
		readUDPProbes(packets, marks)
	}()
	t.Cleanup(func() {
		packets.Close()
		<-read
	})
	return prober{self: self, addr: port.Addr().String(), peerPort: port, udp: marks}
}

// serve serves these routes on a server's peer port.
func serve(t *testing.T, w prober, routes ...api.Route) {
	t.Helper()
	s := api.NewServer(api.Options{Routes: routes})
	done := make(chan error, 1)
	l := w.peerPort.Listen(peerport.API)
	go func() { done <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func newKey(t *testing.T) peerport.Key {
	t.Helper()
	key, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestKnock(t *testing.T) {
	key := newKey(t)
	a, same, deaf := open(t, "a", key), open(t, "c", key), open(t, "d", key)
	serve(t, same, api.OpProbe.Handle(func(_ context.Context, _ api.Request, k api.Knock) (api.Knocked, error) {
		return api.Knocked{}, same.udp.Send(k.Addr, k.Back)
	}))
	serve(t, deaf, api.OpProbe.Handle(func(context.Context, api.Request, api.Knock) (api.Knocked, error) { return api.Knocked{}, nil }))
	other := open(t, "e", newKey(t))
	for name, c := range map[string]struct {
		known, addr, state, what, remedy string
	}{
		"well":         {"c", same.addr, api.CheckWell, "UDP from c arrives at a", ""},
		"no datagrams": {"d", deaf.addr, api.CheckFinding, "UDP from d (" + deaf.addr + ") does not arrive at a", "over UDP"},
		"another key":  {"e", other.addr, api.CheckFinding, "a and e (" + other.addr + ") have different cluster keys", "MESHNODE_KEY"},
		"another one":  {"f", same.addr, api.CheckFinding, "at " + same.addr + " is c, not f", "-advertise"},
		"nobody":       {"g", "127.0.0.1:1", api.CheckFinding, "a cannot connect to g (127.0.0.1:1) over TCP: connection refused", "start meshnode there"},
	} {
		got := a.probePeer(t.Context(), c.known, c.addr)
		last := got.checks[len(got.checks)-1]
		if last.State != c.state || !strings.Contains(last.What, c.what) || !strings.Contains(last.Remedy, c.remedy) {
			t.Errorf("%s: %+v", name, last)
		}
		for _, k := range got.checks[:len(got.checks)-1] {
			if k.State != api.CheckWell {
				t.Errorf("%s: also %+v", name, k)
			}
		}
	}
}

func TestReleases(t *testing.T) {
	for release, old := range map[string]bool{"4.18.0-553.el8": true, "4.19.0": false, "3.10": true, "5.4.0-x": false, "6.18.44": false, "?": false} {
		if isKernelTooOld(release) != old {
			t.Errorf("Linux %s: too old %v", release, !old)
		}
	}
	if c := checkSameVersion(map[string][]string{"v1": {"a", "c"}}); c.State != api.CheckWell {
		t.Errorf("one release: %+v", c)
	}
	if c := checkSameVersion(map[string][]string{"v2": {"b"}, "v1": {"a", "c"}}); c.State != api.CheckFinding ||
		!strings.Contains(c.What, "v1 on a, c; v2 on b") {
		t.Errorf("two releases: %+v", c)
	}
}
