package suite

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

var shownCode = regexp.MustCompile(`meshnode admit ([0-9A-Z]{4}-[0-9A-Z]{4}-[0-9A-Z]{4})`)

// AwaitAdmitCode waits until a node without a key prints an admission code other than last, and returns it.
func AwaitAdmitCode(t *testing.T, n *lab.Node, last string) string {
	t.Helper()
	var found string
	lab.Eventually(t, 10*time.Second, func() error {
		all := shownCode.FindAllStringSubmatch(n.Output(), -1)
		if len(all) == 0 || all[len(all)-1][1] == last {
			return fmt.Errorf("no new code in:\n%s", n.Output())
		}
		found = all[len(all)-1][1]
		return nil
	})
	return found
}

// AwaitMember waits until n sees the member in the wanted status.
func AwaitMember(t *testing.T, n *lab.Node, member, want string, limit time.Duration) time.Duration {
	t.Helper()
	return lab.Eventually(t, limit, func() error {
		s, err := n.Status()
		if err != nil {
			return err
		}
		for _, m := range s.Members {
			if m.Node == member && m.Status == want {
				return nil
			}
		}
		return fmt.Errorf("%s does not see %s as %s: %+v", n.Name, member, want, s.Members)
	})
}

// LineWith returns the first line that contains text, without its timestamp.
func LineWith(out, text string) string {
	for _, s := range strings.Split(out, "\n") {
		if strings.Contains(s, text) {
			_, rest, _ := strings.Cut(s, " ")
			return strings.TrimSpace(rest)
		}
	}
	return ""
}

// FragileWarning is part of the warning that losing one more server would block all changes.
const FragileWarning = "nothing can be changed until it is back"

// ExpectErrorLine checks for exit code 1 and exactly one error line, and that out contains all the words.
func ExpectErrorLine(t *testing.T, code int, out string, words ...string) {
	t.Helper()
	var errs []string
	for _, l := range strings.Split(strings.TrimSpace(out), "\n") {
		if strings.HasPrefix(l, "meshnode: ") {
			errs = append(errs, l)
		}
	}
	if code != 1 || len(errs) != 1 {
		t.Errorf("exit %d with %d error lines, want 1 and 1:\n%s", code, len(errs), out)
	}
	for _, w := range words {
		if !strings.Contains(out, w) {
			t.Errorf("%q is not in:\n%s", w, out)
		}
	}
	t.Log(strings.Join(errs, "\n"))
}

// TryChange attempts a configuration change on n by scaling the app web.
func TryChange(n *lab.Node, workers int) lab.Result {
	return n.Run("scale", "web", fmt.Sprint(workers), "-detach")
}

// AwaitWritable waits until the configuration can be changed at a server.
func AwaitWritable(t *testing.T, n *lab.Node, limit time.Duration) time.Duration {
	t.Helper()
	return lab.Eventually(t, limit, func() error {
		if r := TryChange(n, 1); r.Code != 0 {
			return fmt.Errorf("%s: exit %d: %s", n.Name, r.Code, r.Err)
		}
		return nil
	})
}

// CheckAgreed returns an error unless all servers are alive and have applied all committed changes.
func CheckAgreed(n *lab.Node) error {
	s, err := n.Status()
	if err != nil {
		return err
	}
	for _, m := range s.Members {
		if m.Status != "alive" || m.AppliedIndex < s.Index {
			return fmt.Errorf("%s is %s and at index %d of %d", m.Node, m.Status, m.AppliedIndex, s.Index)
		}
	}
	return nil
}

// LeaderOf returns the leader and the other nodes.
func LeaderOf(t *testing.T, nodes []*lab.Node) (*lab.Node, []*lab.Node) {
	t.Helper()
	i := -1
	lab.Eventually(t, 20*time.Second, func() error { // there is no leader during an election
		s, err := nodes[0].Status()
		if err != nil {
			return err
		}
		if i = slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name == s.Leader }); i < 0 {
			return fmt.Errorf("no leader among the nodes: %+v", s)
		}
		return nil
	})
	return nodes[i], slices.Delete(slices.Clone(nodes), i, i+1)
}

// StartThree starts three servers with two workers of plain.js each. It waits until every server reaches all six workers, because the load
// reports of peers lag by up to 100 ms.
func StartThree(t *testing.T) (*lab.Lab, []*lab.Node) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[1].Must("start", "-n", "web", "-i", "2", lab.App(t, "plain.js"))
	c := l.Client(true)
	for _, n := range nodes {
		lab.Eventually(t, 10*time.Second, func() error {
			workers, err := lab.Many(c, n.URL(3000, "/?ms=20"), 24, 24)
			if err == nil && len(workers) < 6 {
				err = fmt.Errorf("%s reaches %v", n.Name, workers)
			}
			return err
		})
	}
	return l, nodes
}

// AwaitOutput repeats a command until its output contains want.
func AwaitOutput(t *testing.T, n *lab.Node, want, command string, args ...string) {
	t.Helper()
	lab.Eventually(t, time.Minute, func() error {
		if r := n.Run(command, args...); !strings.Contains(r.Out, want) {
			return fmt.Errorf("%s does not say %q:\n%s%s", command, want, r.Out, r.Err)
		}
		return nil
	})
}

// ReadIdentity returns the contents of a server's identity file.
func ReadIdentity(t *testing.T, n *lab.Node) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(n.Dir, "identity.json"))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}
