package faults

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// A server with nothing but a join address shows a code, and serves once that was typed on a server of the cluster, whichever it is.
func TestServersWithoutTheKey(t *testing.T) {
	suite.Covers(t, 33, 59)
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	seed := l.Host(1).Start()
	join := l.Host(1).IP + ":7946"
	other := l.Host(2).Start("-join", join)
	seed.Voters(20*time.Second, 2, 1)
	seed.Must("start", "-n", "web", "-i", "1", "-secret-env", "TOKEN=s3cret", lab.App(t, "plain.js"))
	key := l.Key
	l.Key = ""
	n := l.Host(3).Start("-join", join)
	first := suite.AwaitAdmitCode(t, n, "")
	if r := other.Must("admit"); !strings.Contains(r.Out, "h3") || strings.Contains(r.Out, first) {
		t.Errorf("who waits:\n%s", r.Out)
	}
	wrong, begun := "2222-2222-2222", time.Now()
	if r := other.Run("admit", wrong); r.Code != 1 || !strings.Contains(r.Err, wrong) {
		t.Errorf("a wrong code: exit %d, %s", r.Code, r.Err)
	}
	suite.CheckTime(t, "the wrong code was refused", time.Since(begun), 2*time.Second)
	suite.Measured(t, 33, "wrong code: %.1f s", time.Since(begun).Seconds())
	if r := other.Must("admit", first); !strings.Contains(r.Out, "h3") {
		t.Errorf("%s", r.Out)
	}
	c := l.Client(true)
	served := func() time.Duration {
		return lab.Eventually(t, 20*time.Second, func() error {
			a, err := lab.Get(c, n.URL(3000, "/"))
			if err == nil && a.Node != "h3" {
				return fmt.Errorf("served by %s", a.Who())
			}
			return err
		})
	}
	t.Logf("the server that was admitted serves with a worker of its own %.1f s later", served().Seconds())
	path := filepath.Join(n.Dir, "cluster.key")
	if fi, err := os.Stat(path); err != nil || fi.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", fi, err)
	}
	if r := other.Run("admit", first); r.Code != 1 {
		t.Errorf("the same code again: exit %d, %s", r.Code, r.Out)
	}
	if s, err := other.Status(); err != nil || !slices.ContainsFunc(s.Members, func(m api.MemberStatus) bool {
		return m.Node == "h3" && m.Trusted != nil && m.Trusted.By == "code"
	}) {
		t.Errorf("%+v, %v", s.Members, err)
	}
	n.Kill()
	n.Restart() // without the key: it has its own now
	served()
	byToken(t, l, seed, join)
	l.Key = key
	otherKey(t, l, []*lab.Node{seed, other, n})
}

// byToken has a server join with a token, and others see why theirs lets nobody in.
func byToken(t *testing.T, l *lab.Lab, seed *lab.Node, join string) {
	t.Helper()
	token := strings.TrimSpace(seed.Must("token", "create").Out)
	brief := strings.TrimSpace(seed.Must("token", "create", "-ttl", "1s").Out)
	if out := seed.Must("token", "list").Out; strings.Count(out, "\n") != 3 || strings.Contains(out, token[:12]) {
		t.Errorf("token list:\n%s", out)
	}
	start := func(token string) *lab.Node {
		n := l.AddHost().Prepare("-join", join)
		n.Env = []string{"MESHNODE_TOKEN=" + token}
		n.Restart()
		return n
	}
	n := start(token)
	lab.Eventually(t, 20*time.Second, func() error {
		s, err := seed.Status()
		for _, m := range s.Members {
			if m.Node == n.Name && m.Status == "alive" && m.Trusted != nil && m.Trusted.By == "token" {
				return err
			}
		}
		return fmt.Errorf("%s is not there by its token: %+v, %v", n.Name, s.Members, err)
	})
	lab.Eventually(t, 10*time.Second, func() error {
		if out := seed.Must("token", "list").Out; !strings.Contains(out, "(expired)") {
			return fmt.Errorf("the brief token still holds:\n%s", out)
		}
		return nil
	})
	for name, bad := range map[string]struct{ token, why string }{
		"used":     {token, "has been used"},
		"expired":  {brief, "has expired"},
		"mistyped": {token[:51], "copied whole"},
	} {
		begun := time.Now()
		code, out, err := start(bad.token).Exited(10 * time.Second)
		if err != nil {
			t.Fatal(name, err)
		}
		suite.ExpectErrorLine(t, code, out, bad.why)
		took := time.Since(begun)
		suite.CheckTime(t, "the server ended", took, 2*time.Second)
		suite.Measured(t, 33, "%s token: %.1f s", name, took.Seconds())
	}
}

// otherKey replaces the cluster key while clients come in at every server, and pass from one to another. The old one is of no use then.
func otherKey(t *testing.T, l *lab.Lab, nodes []*lab.Node) {
	t.Helper()
	c := l.Client(true)
	done := make(chan struct{})
	var served atomic.Int64
	var clients sync.WaitGroup
	for _, n := range nodes {
		clients.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if _, err := lab.Many(c, n.URL(3000, "/?ms=2"), 40, 4); err != nil {
					t.Errorf("while the key was replaced: %v", err)
					return
				}
				served.Add(40)
			}
		})
	}
	suite.Ready(t, nodes[1], 4, 20*time.Second) // the server that came by a token is the last
	before := suite.PidsOf(t, nodes[1])
	begun := time.Now()
	const times = 10
	for i := range times {
		if r := nodes[i%len(nodes)].Run("key", "rotate"); r.Code != 0 {
			t.Errorf("key rotate: exit %d, %s", r.Code, r.Err)
		}
	}
	took := time.Since(begun)
	close(done)
	clients.Wait()
	if after := suite.PidsOf(t, nodes[1]); !maps.Equal(before, after) {
		t.Errorf("workers were replaced: %v, then %v", before, after)
	} else if !t.Failed() {
		suite.Measured(t, 59, "%d new keys in %.1f s; none of %d requests failed", times, took.Seconds(), served.Load())
	}
	nodes[1].Must("reload", "web")                           // new workers open the secret variable with the new key
	late := l.AddHost().Start("-join", l.Host(1).IP+":7946") // with the old key
	code, out, err := late.Exited(10 * time.Second)
	if err != nil {
		t.Fatal(err)
	}
	suite.ExpectErrorLine(t, code, out, "another cluster key")
	l.Key = ""
	down := nodes[2]
	down.Kill()
	lab.Eventually(t, 20*time.Second, func() error { // once the others agree that it is down
		if r := nodes[1].Run("key", "rotate"); r.Code != 2 || !strings.Contains(r.Err, "while servers are down: "+down.Name) {
			return fmt.Errorf("key rotate while a server is down: exit %d, %s", r.Code, r.Err)
		}
		return nil
	})
	down.Restart()
	lab.Eventually(t, 20*time.Second, func() error { // what was begun until then goes on
		if r := nodes[1].Run("key", "rotate"); r.Code != 0 {
			return fmt.Errorf("key rotate: exit %d, %s", r.Code, r.Err)
		}
		return nil
	})
	lab.Eventually(t, 20*time.Second, func() error { // it has just been started
		_, err := lab.Get(c, down.URL(3000, "/"))
		return err
	})
}
