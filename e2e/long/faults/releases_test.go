package faults

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// nextRelease builds a binary that differs in what a later release would: the version of the peers' protocol, and that of commands in the log.
func nextRelease(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	replaced := make(map[string]string)
	for file, change := range map[string][2]string{
		"node/cluster/join/joining.go": {`(?m)^(\tprotocol +=) 1\b`, "$1 2"},
		"store/fsm/codec.go":           {`(?m)^(\t\w*[vV]ersion +byte =) ([2-9]|\d\d+)$`, "$1 99"}, // it writes a version that nobody reads
	} {
		raw, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		pattern := regexp.MustCompile(change[0])
		if !pattern.Match(raw) {
			t.Fatalf("%s does not hold %s", file, pattern)
		}
		to := filepath.Join(dir, filepath.Base(file))
		if err := os.WriteFile(to, pattern.ReplaceAll(raw, []byte(change[1])), 0o600); err != nil {
			t.Fatal(err)
		}
		replaced[filepath.Join(root, file)] = to
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		t.Fatal(err)
	}
	list, out := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "meshnode")
	if err := os.WriteFile(list, overlay, 0o600); err != nil {
		t.Fatal(err)
	}
	c := exec.Command("go", "build", "-overlay", list, "-o", out, "./cmd/meshnode")
	c.Dir = root
	c.Env = append(os.Environ(), "CGO_ENABLED=0")
	if said, err := c.CombinedOutput(); err != nil {
		t.Fatalf("build: %v: %s", err, said)
	}
	return out
}

// TestOtherReleases has servers of a later release meet those of this one, and this release find what the later one has written.
func TestOtherReleases(t *testing.T) {
	suite.Covers(t, 34)
	lab.NeedNode(t)
	next := nextRelease(t)
	l := lab.New(t, 4)
	one := l.Host(1).Start("-join", l.Host(1).IP+":7946")
	two := l.Host(2).Start("-join", l.Host(1).IP+":7946")
	one.Voters(30*time.Second, 2, 1)
	one.Must("start", "-n", "web", "-i", "1", lab.App(t, "plain.js"))
	suite.Ready(t, one, 2, 20*time.Second)
	nodes := []*lab.Node{one, two}
	suite.AwaitServing(t, l, nodes)
	for _, n := range nodes {
		lab.Eventually(t, 10*time.Second, func() error { return suite.CheckAgreed(n) })
	}
	before := state(t, nodes)

	newer := l.Host(3).Prepare("-join", one.IP+":7946")
	newer.Program = next
	refused(t, newer, one, "a newer", []string{"version 1 of the peer protocol", "version 2"})
	if after := state(t, nodes); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}

	founder := l.Host(4).Prepare()
	founder.Program = next
	founder.Restart()
	founder.Voters(20*time.Second, 1, 1)
	founder.Must("start", "-n", "own", "-i", "1", lab.App(t, "plain.js"))
	older := l.Host(3).Prepare("-join", founder.IP+":7946", "-node", "h3b", "-data-dir", filepath.Join(filepath.Dir(founder.Dir), "h3b"))
	refused(t, older, founder, "an older", []string{"version 1", "version 2 of the peer protocol"})

	founder.Kill()
	founder.Program = ""
	begun := time.Now()
	founder.Restart()
	code, out, err := founder.Exited(10 * time.Second)
	if err != nil {
		t.Fatal(err)
	}
	took := time.Since(begun)
	said := suite.LineWith(out[strings.LastIndex(out, "meshnode: "):], "meshnode: ")
	if code != 1 || took > 2*time.Second || !strings.Contains(said, "newer version") || !strings.Contains(said,
		"format 99, this version reads 1 to ") || strings.Contains(said, "mv ") {
		t.Errorf("exit %d after %v: %s", code, took, said)
	}
	founder.Program = next
	founder.Restart()
	founder.Voters(20*time.Second, 1, 1)
	suite.Ready(t, founder, 1, 20*time.Second)
	if after := state(t, nodes); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
	suite.Measured(t, 34, "newer data: %.1f s", took.Seconds())
}

// refused starts a server that a server of the cluster refuses, with all those words on both sides.
func refused(t *testing.T, n, by *lab.Node, what string, words []string) {
	t.Helper()
	begun := time.Now()
	n.Restart()
	code, out, err := n.Exited(10 * time.Second)
	if err != nil {
		t.Fatal(err)
	}
	took := time.Since(begun)
	here, there := suite.LineWith(out, "cannot join"), suite.LineWith(by.Output(), "another version")
	for _, w := range words {
		if !strings.Contains(here, w) || !strings.Contains(there, w) {
			t.Errorf("%q is missing in %q or %q", w, here, there)
		}
	}
	if code == 0 || took > 2*time.Second {
		t.Errorf("exit %d after %v", code, took)
	}
	suite.Measured(t, 34, "%s server: %.1f s", what, took.Seconds())
}
