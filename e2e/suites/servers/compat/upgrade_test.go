package compat

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/wire"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// A script goes on to the next server when the verb returns. The slow link makes the way back into the cluster long.
func TestUpgradeReturnsWhenTheServerHasRejoined(t *testing.T) {
	lab.Beside(t)
	l := lab.NewWired(t, 2)
	nodes := l.Cluster()
	l.Cables(nodes[0].Host, nodes[1].Host, wire.Rule{Delay: 50 * time.Millisecond})
	nodes[1].Must("upgrade", fixture.Another(t, "meshnode-next"))
	if out := nodes[1].Must("members").Out; strings.Count(out, "alive") != 2 {
		t.Errorf("right after the upgrade:\n%s", out)
	}
}

// upgradeDuringAResponse returns an upgraded server, its worker's PID, and a function that waits for the rest of the response.
func upgradeDuringAResponse(t *testing.T) (n *lab.Node, pid int, finish func() error) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n, next := l.Cluster()[0], fixture.Another(t, "meshnode-next")
	n.Must("start", "-n", "web", "-i", "1", lab.App(t, "plain.js"))
	suite.Ready(t, n, 1, 20*time.Second)
	a, finish, err := lab.Slow(l.Client(true), n.URL(3000, "/slow?ms=6000"))
	if err != nil {
		t.Fatal(err)
	}
	n.Must("upgrade", next)
	return n, a.PID, finish
}

// The new binary learns of the connection from the worker's next report, which may come after upgrade has returned.
func TestOldConnectionsCountAfterAnUpgrade(t *testing.T) {
	lab.Beside(t)
	n, _, finish := upgradeDuringAResponse(t)
	lab.Eventually(t, 2*time.Second, func() error {
		if workers, err := n.Workers(); err != nil || len(workers) != 1 || workers[0].Connections != 1 {
			return errors.Join(fmt.Errorf("want one worker with one connection: %+v", workers), err)
		}
		return nil
	})
	if err := finish(); err != nil {
		t.Error(err)
	}
}

// The reload comes at once, so it must not depend on that report.
func TestReloadAfterAnUpgradeWaitsForOldConnections(t *testing.T) {
	lab.Beside(t)
	n, pid, finish := upgradeDuringAResponse(t)
	n.Must("reload", "web")
	if err := finish(); err != nil {
		t.Errorf("the answer of worker %d: %v", pid, err)
	}
	lab.Eventually(t, 20*time.Second, func() error { return suite.Gone(pid) })
	suite.Ready(t, n, 1, 5*time.Second)
}

// kill -9 of the keeper ends everything of that server; the same command line serves again, with nothing of the former run beside it.
func TestKilledKeeperTakesAllWithIt(t *testing.T) {
	suite.AloneIfTimed(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	n.Must("start", "-n", "web", "-i", "2", lab.App(t, "plain.js"))
	suite.Ready(t, n, 2, 20*time.Second)
	before := suite.Pids(t, n)
	inner := n.Inner()
	n.Kill()
	lab.Eventually(t, 5*time.Second, func() error { return suite.Gone(inner) })
	for pid := range before {
		lab.Eventually(t, 5*time.Second, func() error { return suite.Gone(pid) })
	}
	n.Restart()
	took := lab.Eventually(t, 15*time.Second, func() error {
		_, err := lab.Get(l.Client(true), n.URL(3000, "/"))
		return err
	})
	t.Logf("served again %.1f s after the start", took.Seconds())
	suite.CheckTime(t, "served again", took, 3*time.Second)
	suite.Ready(t, n, 2, 10*time.Second)
}

// The app of "meshnode run" is put on the cluster once: a node that comes back leaves what was changed since.
func TestRunPutsItsAppOnce(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "eco.config.js")
	text := fmt.Sprintf("require('fs').appendFileSync(%q, 'x')\nmodule.exports = {apps: [{name: 'web', script: %q, instances: 1}]}\n", filepath.Join(dir, "seen"), lab.App(t, "plain.js"))
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	l := lab.New(t, 1)
	n := l.Host(1).Prepare(file)
	n.Verb = "run"
	n.Restart()
	suite.Ready(t, n, 1, 20*time.Second)
	n.Must("scale", "web", "2")
	inner := n.Inner()
	if err := syscall.Kill(inner, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, 10*time.Second, func() error {
		if now := n.Inner(); now == 0 || now == inner {
			return fmt.Errorf("node %d", now)
		}
		_, err := n.Workers()
		return err
	})
	n.Must("upgrade", fixture.Another(t, "meshnode-next"))
	suite.Ready(t, n, 2, 10*time.Second)
	ws, err := n.Workers()
	if err != nil || len(ws) != 2 || ws[0].Release != 1 {
		t.Errorf("%+v %v", ws, err)
	}
	if seen, err := os.ReadFile(filepath.Join(dir, "seen")); err != nil || len(seen) != 1 {
		t.Errorf("the file was evaluated %d times, %v", len(seen), err)
	}
}

// Programs in the other modes, and UDP, across kill -9 of the node process and an upgrade. What crosses the node (all of mode port) is lost with a
// process that is killed; a new connection is not, and an upgrade loses nothing.
func TestOtherModesAcrossCrashAndUpgrade(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for name, args := range map[string][]string{
		"port":   {"-mode", "port", "-port", "3000", "-interpreter", "node", lab.App(t, "port.js")},
		"socket": {"-mode", "socket", "-port", "3000", "-interpreter", "python3", lab.App(t, "inherit.py")},
	} {
		t.Run(name, func(t *testing.T) {
			l := lab.New(t, 1)
			n := l.Cluster()[0]
			n.Must("start", append([]string{"-n", "web", "-i", "2"}, args...)...)
			suite.Ready(t, n, 2, 20*time.Second)
			before := suite.Pids(t, n)
			load := suite.LoadOn(t, 200, l, []*lab.Node{n})
			n.Must("upgrade", fixture.Another(t, "meshnode-next"))
			sent := load.Sent()
			lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+200) })
			suite.Lost(t, "upgrade, mode "+name, load)
			lab.CrashNode(t, n, 10*time.Second)
			load = suite.LoadOn(t, 200, l, []*lab.Node{n})
			most := 8 + suite.CountUnderWay(load) // kept connections, and what is in flight
			lab.CrashNode(t, n, 10*time.Second)
			sent = load.Sent()
			lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+200) })
			total, failed, _ := load.Stop()
			t.Logf("kill -9 of the node process, mode %s: %d of %d requests lost", name, len(failed), total)
			if len(failed) > most {
				t.Errorf("%d lost, at most %d were under way: %v", len(failed), most, failed[:12])
			}
			suite.Ready(t, n, 2, 10*time.Second)
			if after := suite.Pids(t, n); !maps.Equal(before, after) {
				t.Errorf("the workers were %v and are %v", before, after)
			}
		})
	}
	t.Run("udp", func(t *testing.T) {
		l := lab.New(t, 1)
		n := l.Cluster()[0]
		n.Must("start", "-n", "udp", "-i", "1", lab.App(t, "udp.js"))
		suite.Ready(t, n, 1, 20*time.Second)
		c, err := l.DialContext(t.Context(), "udp", net.JoinHostPort(n.IP, "3002"))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		first := datagram(t, c, "a")
		n.Must("upgrade", fixture.Another(t, "meshnode-next"))
		if now := datagram(t, c, "b"); now != first {
			t.Errorf("answered by %s, and now by %s", first, now)
		}
		lab.CrashNode(t, n, 10*time.Second)
		if now := datagram(t, c, "c"); now != first {
			t.Errorf("answered by %s, and now by %s", first, now)
		}
		n.Must("reload", "udp") // the next worker has the same socket
		if now := datagram(t, c, "d"); now == first {
			t.Errorf("answered by %s after a reload", now)
		}
	})
}

// datagram sends one and returns which process answered.
func datagram(t *testing.T, c net.Conn, text string) string {
	t.Helper()
	_ = c.SetDeadline(time.Now().Add(5 * time.Second))
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 64)
	k, err := c.Read(b)
	got, pid, _ := strings.Cut(string(b[:k]), " ")
	if err != nil || got != text {
		t.Fatalf("datagram %s: %q %v", text, b[:k], err)
	}
	return pid
}

// As a service: the keeper tells systemd how it stands, for its own process and over crash and upgrade, and systemctl reload takes the program that is at
// the path of the running one now.
func TestService(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	path := filepath.Join(t.TempDir(), "notify")
	pc, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer pc.Close()
	n := l.Host(1).Prepare()
	n.Program = fixture.Another(t, "meshnode")
	n.Env = []string{"NOTIFY_SOCKET=" + path, "WATCHDOG_USEC=600000"}
	n.Restart()
	heard := func(want string) {
		t.Helper()
		b := make([]byte, 256)
		for {
			_ = pc.SetReadDeadline(time.Now().Add(15 * time.Second))
			k, _, err := pc.ReadFrom(b)
			if err != nil {
				t.Fatalf("waiting for %s: %v", want, err)
			}
			if strings.Contains(string(b[:k]), "MAINPID") {
				t.Errorf("systemd was told %q", b[:k])
			}
			if string(b[:k]) == want {
				return
			}
		}
	}
	heard("READY=1")
	n.Must("start", "-n", "web", "-i", "1", lab.App(t, "plain.js"))
	suite.Ready(t, n, 1, 20*time.Second)
	before := suite.Pids(t, n)
	heard("WATCHDOG=1")
	lab.CrashNode(t, n, 10*time.Second)
	heard("READY=1")
	keeper, inner := n.PID(), n.Inner()
	if err := os.Rename(fixture.Another(t, "new"), n.Program); err != nil { // as a package does
		t.Fatal(err)
	}
	r := n.Must("upgrade", n.Program)
	if now := n.Inner(); now == inner ||
		now == 0 ||
		n.PID() != keeper ||
		!strings.Contains(r.Out, n.Program) {
		t.Errorf("node %d and %d: %s", inner, now, r.Out)
	}
	heard("READY=1")
	heard("WATCHDOG=1")
	if exe, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", n.Inner())); err != nil || exe != n.Program {
		t.Errorf("the node runs %s, %v", exe, err)
	}
	if after := suite.Pids(t, n); !maps.Equal(before, after) {
		t.Errorf("the workers were %v and are %v", before, after)
	}
	if err := n.Stop(20 * time.Second); err != nil {
		t.Error(err)
	}
	heard("STOPPING=1")
	for pid := range before {
		if err := suite.Gone(pid); err != nil {
			t.Error(err)
		}
	}
}
