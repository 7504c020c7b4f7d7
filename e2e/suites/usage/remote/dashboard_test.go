package remote

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/browser"
)

func TestDashboardGoesToAnotherServer(t *testing.T) {
	browser.Need(t)
	lab.Beside(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	m := newLaptop(t, l, nodes[0])
	m.useSSH(nodes)
	page := browser.Open(t, m.host, m.start("meshnode dashboard -no-open").await(`(http://\S+)\n`))
	lose := func(fault func(*lab.Node)) *lab.Node {
		t.Helper()
		page.Await("h1", "All is well")
		used := regexp.MustCompile(`from (h\d)`).FindStringSubmatch(page.Text("header"))[1]
		n := nodes[slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name == used })]
		begun := time.Now()
		fault(n)
		page.Await("header", "from h[^"+used[1:]+"]")
		t.Logf("another server answers %s after the loss of %s", time.Since(begun), used)
		page.Await("#tables", used+`\s+(failed|suspect|no answer)`)
		page.Await("#tables", `h[^`+used[1:]+`]\s+leader`)
		return n
	}

	lose((*lab.Node).Kill).Restart() // its sshd keeps running
	lose((*lab.Node).Cut)            // nothing tells the laptop
}
