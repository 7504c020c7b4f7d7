package cli

import (
	"strings"
	"testing"

	"meshnode/node/host/stat"
)

// The bare command shows how to begin to whoever types it where nothing was ever set up, and runs the node for all others.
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
		typed          bool
	}{{"", "", false}, {"-node a", "", true}, {"", "MESHNODE_NODE=a", true}, {"", "_MESHNODE_KEEPER=3", true}} {
		term.typed, term.environ = c.typed, []string{"HOME=" + term.dir, c.variable}
		term.expect(t, c.line, exitFailed, "", ran)
	}
}
