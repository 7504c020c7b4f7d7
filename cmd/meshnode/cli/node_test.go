package cli

import (
	"strings"
	"testing"

	"meshnode/node/host/stat"
)

// Without arguments, meshnode prints first steps if it is typed on a terminal and nothing is set up. Otherwise it runs the node.
func TestNewcomer(t *testing.T) {
	term := offline(t)
	term.typed = true
	term.environ = []string{"HOME=" + term.dir}
	if stat.MayExist("/var/lib/meshnode") {
		t.Skip("this user has a node's data folder: run this test as another one")
	}
	if term.run(t, ""); !strings.Contains(term.out.String(), "To begin:") {
		t.Errorf("%s%s", term.out, term.errs)
	}
	const ran = "meshnode: no node in this test\n"
	for _, c := range []struct {
		line, variable string
		tty            bool
	}{{"", "", false}, {"-node a", "", true}, {"", "MESHNODE_NODE=a", true}, {"", "_MESHNODE_KEEPER=3", true}} {
		term.typed, term.environ = c.tty, []string{"HOME=" + term.dir, c.variable}
		term.expect(t, c.line, exitFailed, "", ran)
	}
}
