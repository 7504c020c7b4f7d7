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

// NewCode waits until a node that has no key shows another code than the last one.
func NewCode(t *testing.T, n *lab.Node, last string) string {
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

// MemberStatus waits until node sees the member in that status.
func MemberStatus(t *testing.T, n *lab.Node, member, want string, limit time.Duration) time.Duration {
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

// LineWith is the first line that contains text, without its time.
func LineWith(out, text string) string {
	for _, s := range strings.Split(out, "\n") {
		if strings.Contains(s, text) {
			_, rest, _ := strings.Cut(s, " ")
			return strings.TrimSpace(rest)
		}
	}
	return ""
}

// FragileWarning is what the warning says that the loss of one more server would end changes.
const FragileWarning = "nothing can be changed until it is back"

// OneLine checks that a node or verb ended with code and one error line that holds all the words.
func OneLine(t *testing.T, code int, out string, words ...string) {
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

// Change tries to change the configuration at a server, and returns what came of it.
func Change(n *lab.Node, workers int) lab.Result {
	return n.Run("scale", "web", fmt.Sprint(workers), "-detach")
}

// Changed waits until the configuration can be changed at a server.
func Changed(t *testing.T, n *lab.Node, limit time.Duration) time.Duration {
	t.Helper()
	return lab.Eventually(t, limit, func() error {
		if r := Change(n, 1); r.Code != 0 {
			return fmt.Errorf("%s: exit %d: %s", n.Name, r.Code, r.Err)
		}
		return nil
	})
}

// CheckAgreed reports whether all servers live and have applied all that was agreed on.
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

// LeaderOf returns the node that leads, and the others by name.
func LeaderOf(t *testing.T, nodes []*lab.Node) (*lab.Node, []*lab.Node) {
	t.Helper()
	i := -1
	lab.Eventually(t, 20*time.Second, func() error { // between two leaders there is none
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

// Three starts three hosts with the plain app, two workers each, and waits until each knows that the others serve it: a load record is up
// to 100 ms old.
func Three(t *testing.T) (*lab.Lab, []*lab.Node) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[1].Must("start", "-n", "web", "-i", "2", lab.App(t, "plain.js"))
	c := l.Client(true)
	for _, n := range nodes {
		lab.Eventually(t, 10*time.Second, func() error {
			by, err := lab.Many(c, n.URL(3000, "/?ms=20"), 24, 24)
			if err == nil && len(by) < 6 {
				err = fmt.Errorf("%s reaches %v", n.Name, by)
			}
			return err
		})
	}
	return l, nodes
}

// AwaitOutput repeats a verb until its output contains want.
func AwaitOutput(t *testing.T, n *lab.Node, want, verb string, args ...string) {
	t.Helper()
	lab.Eventually(t, time.Minute, func() error {
		if r := n.Run(verb, args...); !strings.Contains(r.Out, want) {
			return fmt.Errorf("%s does not say %q:\n%s%s", verb, want, r.Out, r.Err)
		}
		return nil
	})
}

// ReadIdentity returns the file in which a server keeps its identity.
func ReadIdentity(t *testing.T, n *lab.Node) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(n.Dir, "identity.json"))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}
