package supervisor

import (
	"slices"
	"testing"
)

func TestWhichAddressIsTaken(t *testing.T) {
	for _, c := range []struct {
		line  string
		taken bool
		port  string
	}{
		{"Error: listen EADDRINUSE: address already in use :::8000", true, "8000"},
		{"OSError: [Errno 98] Address already in use", true, ""},
		{"listen tcp :8000: bind: address already in use", true, "8000"},
		{"Address already in use - bind(2) for \"127.0.0.1\" port 9292 (Errno::EADDRINUSE)", true, ""},
		{"Failed to listen on localhost:8000 (reason: Address already in use)", true, "8000"},
		{"    at Server.listen (node:net:1940:12)", false, ""},
		{"listening on :8000", false, ""},
	} {
		got := inUse([]string{c.line})
		if (len(got) == 1) != c.taken {
			t.Errorf("%s: taken %v, want %v", c.line, got, c.taken)
			continue
		}
		if !c.taken {
			continue
		}
		if ports := portsIn(c.line); c.port != "" && !slices.Contains(ports, c.port) || c.port == "" && len(ports) > 0 {
			t.Errorf("%s: ports %v, want %q", c.line, ports, c.port)
		}
		if !mentioned(got, []string{":8000"}) {
			t.Errorf("%s: it may be :8000", c.line)
		}
		if c.port != "" && mentioned(got, []string{":3000"}) {
			t.Errorf("%s: taken for :3000", c.line)
		}
	}
	if mentioned([]string{"Address already in use"}, nil) {
		t.Error("no address at all is mentioned")
	}
}

// Names of apps may hold the signs that part a mark.
func TestSlotOfAMark(t *testing.T) {
	for _, c := range []struct {
		run, app string
		slot     int
		ok       bool
	}{
		{"id/web/3#17", "id/web", 3, true}, {"id/web/3#1/0#17", "id/web", 0, false}, {"id/web/3#1/0#17", "id/web/3#1", 0, true}, {"id/a/b/2#1", "id/a", 0, false},
		{"id/a/b/2#1", "id/a/b", 2, true}, {"", "id/web", 0, false}, {"id/web/x#1", "id/web", 0, false}, {"#", "", 0, false},
	} {
		if i, ok := slotOf(c.run, c.app); ok != c.ok || ok && i != c.slot {
			t.Errorf("%q of %q: %d %v", c.run, c.app, i, ok)
		}
	}
}

// A worker binds a port by itself that the node has opened since, because another server has learned of it: it then runs in mode port.
func TestPortThatWasLearnedMeanwhile(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	s := b.spec(1, "taken listen")
	s.Mode, s.WaitReady = ModeCluster, false
	b.sup.Start(0, s, StartFirst)
	b.eventually("a start that fails", func() bool {
		st := b.sup.Status()
		return len(st) == 1 && st[0].State == StateBackoff
	})
	b.r.clients.Store(&[]string{":8000"})
	b.eventually("a worker in mode port", func() bool {
		st := b.sup.Status()
		return len(st) == 1 && st[0].State == StateReady && st[0].Mode == ModePort
	})
	if got := b.sup.Uncaught()[s.App].Wanted(); !slices.Equal(got, []string{":8000"}) {
		t.Errorf("the app is said to want %q, want :8000", got)
	}
}
