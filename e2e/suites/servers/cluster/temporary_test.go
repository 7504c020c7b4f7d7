package cluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// startTemporary starts temporary servers on all hosts from the second to the last.
func startTemporary(l *lab.Lab, last int) (nodes []*lab.Node) {
	for i := 2; i <= last; i++ {
		nodes = append(nodes, l.Host(i).Start("-join", l.Host(1).IP, "-temporary"))
	}
	return nodes
}

func awaitStatus(t *testing.T, n *lab.Node, timeout time.Duration, check func(api.Status) error) time.Duration {
	t.Helper()
	return lab.Eventually(t, timeout, func() error {
		s, err := n.Status()
		if err != nil {
			return err
		}
		return check(s)
	})
}

func pidOf(t *testing.T, n *lab.Node, app string) string {
	t.Helper()
	return n.Must("pid", app).Out
}

func TestTemporaryServersGoAtOnce(t *testing.T) {
	if !suite.Full() {
		lab.Beside(t)
	}
	lab.NeedNode(t)
	l := lab.New(t, 5)
	first := l.Host(1).Start()
	others := startTemporary(l, 5)
	first.Voters(30*time.Second, 5, 1)
	first.Must("set", "own_ports=open")
	first.Must("start", "-n", "web", "-i", "1", "-host", "shop.test", "-host", first.IP, "-tls", "off", "-policy", "round_robin",
		lab.App(t, "plain.js"))
	first.Must("start", "-n", "bot", "-total", "1", lab.App(t, "release.js"), "--", "3200")
	const all = "bot@h1 web@h1 web@h2 web@h3 web@h4 web@h5"
	awaitWorkers(t, first, all)
	bot := pidOf(t, first, "bot")
	r := first.Run("start", "-n", "db", "-total", "1", "-on-node", "h2", lab.App(t, "release.js"))
	if !strings.Contains(r.Err, "h2 is temporary") {
		t.Errorf("a single worker for a temporary server: exit %d, %s", r.Code, r.Err)
	}

	load := lab.StartLoad(50, []*http.Client{l.Client(true), l.Client(false)},
		[]string{first.URL(80, "/?ms=50"), first.URL(3000, "/?ms=50")})
	lab.Eventually(t, time.Minute, func() error { return suite.AtLeast(load.Sent(), 100) })
	for _, n := range others {
		n.Signal(syscall.SIGTERM)
	}
	for _, n := range others {
		if code, out, err := n.Exited(time.Minute); code != 0 || err != nil {
			t.Fatalf("%s: exit %d, %v\n%s", n.Name, code, err, out)
		}
	}
	begun := time.Now()
	first.Must("set", "idle_timeout=1h")
	t.Logf("a change took %s", time.Since(begun))
	suite.CheckTime(t, "a change", time.Since(begun), 2*time.Second)
	for _, n := range others {
		suite.AwaitMember(t, first, n.Name, "left", 10*time.Second)
	}
	sent, failed, served := load.Stop()
	if t.Logf("%d requests, %d failed, served by %v", sent, len(failed), served); len(failed) > 0 || len(served) < 5 {
		t.Errorf("want five workers and no failure: %v", failed)
	}

	for _, n := range others { // a reboot
		n.Restart()
	}
	awaitWorkers(t, first, all)
	for _, n := range others {
		n.Kill()
	}
	awaitNone := func(timeout time.Duration, stays func(api.MemberStatus) bool) time.Duration {
		return awaitStatus(t, first, timeout, func(s api.Status) error {
			if len(s.Warnings) > 0 || slices.ContainsFunc(s.Members, func(m api.MemberStatus) bool { return m.Temporary && stays(m) }) {
				return fmt.Errorf("warnings %+v, members %+v", s.Warnings, s.Members)
			}
			return nil
		})
	}
	took := awaitNone(70*time.Second, func(m api.MemberStatus) bool { return m.Role != "" })
	t.Logf("the killed servers are removed, and there is no warning, after %s", took)
	if suite.Full() { // gossip lists them for a minute from their failure
		t.Logf("they are forgotten after %s", took+awaitNone(time.Minute, func(api.MemberStatus) bool { return true }))
	}
	if now := pidOf(t, first, "bot"); now != bot {
		t.Errorf("the single worker was %s, and is %s", bot, now)
	}
}

func TestTemporaryIsFixedUntilLeave(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	expectRefusal := func(n *lab.Node, words string) {
		t.Helper()
		code, out, err := n.Exited(20 * time.Second)
		if err != nil {
			t.Fatal(err)
		}
		suite.ExpectErrorLine(t, code, out, words)
	}
	expectRefusal(l.Host(1).Start("-temporary", "-join", l.Host(1).IP), "cannot found a cluster")
	first := l.Host(1).Start()
	second := startTemporary(l, 2)[0]
	second.Voters(20*time.Second, 2, 1)
	if r := first.Run("leave"); r.Code == 0 || !strings.Contains(r.Err, "h1 has the only vote") {
		t.Errorf("the last permanent server leaves: exit %d, %s", r.Code, r.Err)
	}
	second.Kill()
	expectRefusal(l.Host(2).Start("-join", first.IP), "has joined as a temporary one")
	second.Restart()
	second.Voters(20*time.Second, 2, 1)
	project.ExpectText(t, first.Must("leave", "h2"), "h2 has left the cluster")
	if code, out, err := second.Exited(20 * time.Second); code != 0 || err != nil {
		t.Fatalf("exit %d, %v\n%s", code, err, out)
	}
	second = l.Host(2).Start("-join", first.IP)
	awaitQuorumWarning(t, first, "if h1 is lost, ", "add a third server", 20*time.Second)
	second.Voters(20*time.Second, 2, 1)
	second.Kill()
	expectRefusal(l.Host(2).Start("-join", first.IP, "-temporary"), "has joined as a permanent one")
}

// Only temporary servers run the app, and the deploy goes through one of them.
func TestReleaseOutlivesTheTemporaryServers(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	first := l.Host(1).Start("-no-workers")
	second := l.Host(2).Start("-join", first.IP, "-temporary", "-tag", "pool=web")
	first.Voters(20*time.Second, 2, 1)
	second.Voters(20*time.Second, 2, 1)
	first.Must("set", "deploy_rate=1")
	p := project.New(t, l, second, "name: shop, on: {tags: {pool: web}}, script: release.js, args: '3000'")
	p.Write("release.js", fmt.Sprintf("require(%q)", lab.App(t, "release.js")))
	noise := make([]byte, 4<<20)
	_, _ = rand.Read(noise)
	p.Write("noise.bin", string(noise))
	p.Deploy(0, "-settle", "0")
	second.Kill()
	suite.AwaitOutput(t, first, "shop runs nowhere: no server that is up fits the tag pool=web", "status")
	if r := first.Run("leave", "h2"); r.Code != 2 || !strings.Contains(r.Err, "h2 cannot be reached") {
		t.Errorf("leave of a dead server: exit %d, %s", r.Code, r.Err)
	}
	l.Host(3).Start("-join", first.IP, "-temporary", "-tag", "pool=web")
	awaitWorkers(t, first, "shop@h3")
}

func TestTemporaryServerRecoversAndHandsOver(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 3)
	first := l.Host(1).Start()
	second := startTemporary(l, 2)[0]
	second.Voters(20*time.Second, 2, 1)
	second.Must("set", "idle_timeout=1h")
	first.Kill()
	lab.Eventually(t, time.Minute, func() error {
		if r := second.Run("recover", "-lost", "h1", "-yes"); r.Code != 0 {
			return errors.New(r.Err)
		}
		return nil
	})
	third := l.Host(3).Start("-join", second.IP)
	awaitStatus(t, third, 30*time.Second, func(s api.Status) error {
		if s.Leader != "h3" || s.Settings["idle_timeout"] != "1h0m0s" {
			return fmt.Errorf("leader %q, settings %v", s.Leader, s.Settings)
		}
		return nil
	})
	third.Voters(20*time.Second, 2, 1)
}

func TestVoterSaysThatItsStopCostsTheMajority(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	if err := nodes[2].Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	awaitQuorumWarning(t, nodes[1], "if one more of h1, h2 is lost, ", "start h3 again", 20*time.Second)
	nodes[1].Must("set", "idle_timeout=1h")
	project.ExpectText(t, nodes[1].Must("leave"), "without h2 too few voters are up")
	if code, out, err := nodes[1].Exited(20 * time.Second); code != 0 || err != nil {
		t.Fatalf("exit %d, %v\n%s", code, err, out)
	}
	nodes[1].Restart() // it has kept its data and its vote
	lab.Eventually(t, 30*time.Second, func() error {
		if r := nodes[1].Run("set", "idle_timeout=2h"); r.Code != 0 {
			return errors.New(r.Err)
		}
		return nil
	})
	suite.AwaitMember(t, nodes[1], "h1", "alive", 20*time.Second)
	if err := nodes[1].Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"loses its majority if this server stops", "loses its majority with this stop"} {
		if !strings.Contains(nodes[1].Output(), text) || strings.Contains(nodes[2].Output(), text) {
			t.Errorf("only h2 is to log %q:\n%s\n%s", text, nodes[1].Output(), nodes[2].Output())
		}
	}
}

// The current leader leaves each time, even when it is the only voter.
func TestServersLeaveByName(t *testing.T) {
	lab.Beside(t)
	nodes := lab.New(t, 3).Cluster()
	for len(nodes) > 1 {
		leader, rest := suite.LeaderOf(t, nodes)
		rest[0].Must("leave", leader.Name)
		if code, out, err := leader.Exited(30 * time.Second); code != 0 || err != nil {
			t.Fatalf("exit %d, %v\n%s", code, err, out)
		}
		if _, err := os.Stat(filepath.Join(leader.Dir, "raft", "raft.db")); err == nil {
			t.Errorf("%s has kept the configuration", leader.Name)
		}
		nodes = rest
		nodes[0].Voters(30*time.Second, len(nodes), 1)
	}
	nodes[0].Must("set", "idle_timeout=1h")
}

func TestDrainLastsForOneTemporaryServer(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 3)
	first := l.Host(1).Start()
	others := startTemporary(l, 3)
	second := others[0]
	first.Voters(20*time.Second, 3, 1)
	others[1].Kill() // unresponsive, but still listed as alive
	first.Must("drain", "h2")
	for _, drained := range []bool{true, false} {
		if err := second.Stop(time.Minute); err != nil {
			t.Fatal(err)
		}
		awaitStatus(t, first, 20*time.Second, func(s api.Status) error {
			if s.Members[1].Role != "" {
				return errors.New("h2 is not removed")
			}
			return nil
		})
		if !drained { // another machine with its name
			if err := os.RemoveAll(second.Dir); err != nil {
				t.Fatal(err)
			}
		}
		second.Restart()
		awaitStatus(t, first, 20*time.Second, func(s api.Status) error {
			if m := s.Members[1]; m.Role == "" || m.AppliedIndex != s.Index || m.Drained != drained {
				return fmt.Errorf("want drained %v: %+v", drained, m)
			}
			return nil
		})
	}
}

// The script imitates systemd by setting SYSTEMD_EXEC_PID. The node must stay up after leaving, or systemd would restart it.
func TestServerThatIsToldToLeaveStaysOutUnderSystemd(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	first := l.Host(1).Start()
	second := l.Host(2).Prepare("-join", first.IP)
	second.Program = filepath.Join(t.TempDir(), "service")
	script := fmt.Appendf(nil, "#!/bin/sh\nSYSTEMD_EXEC_PID=$$ exec %s \"$@\"\n", lab.Binary(t))
	if err := os.WriteFile(second.Program, script, 0o755); err != nil {
		t.Fatal(err)
	}
	second.Restart()
	first.Voters(20*time.Second, 2, 1)
	first.Must("leave", "-node", "h2")
	lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(strings.Count(second.Output(), "stays out until"), 1) })
	if _, _, err := second.Exited(time.Second); err == nil {
		t.Error("the node has ended, and systemd would start it again")
	}
	if err := second.Stop(20 * time.Second); err != nil {
		t.Error(err)
	}
}
