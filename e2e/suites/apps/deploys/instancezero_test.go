package deploys

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/store/spec"
)

// listZeros returns the server of each process with the instance number 0. It also sees servers that are cut off.
func listZeros(t *testing.T, nodes []*lab.Node) (holders []*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		pids, err := n.Running()
		if err != nil {
			t.Fatal(err)
		}
		for _, pid := range pids {
			environ, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // it may have ended
			if bytes.Contains(environ, []byte(spec.DefaultInstanceVar+"=0\x00")) {
				holders = append(holders, n)
			}
		}
	}
	return holders
}

func TestOneWorkerHasInstanceZero(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	nodes := l.Cluster()
	awaitZero := func(except *lab.Node) *lab.Node {
		t.Helper()
		var holders []*lab.Node
		lab.Eventually(t, 90*time.Second, func() error {
			holders = listZeros(t, nodes)
			if len(holders) != 1 || holders[0] == except {
				return fmt.Errorf("%d workers have 0; the former holder is among them: %t", len(holders), slices.Contains(holders, except))
			}
			return nil
		})
		return holders[0]
	}
	shop := suite.NewShop(t, nodes[0])
	shop.Deploy(0, "-i", "2", "-settle", "0s")
	first := awaitZero(nil)

	first.Cut()
	second := awaitZero(first)
	first.Mend()
	for _, n := range nodes {
		n.Voters(time.Minute, 3, 3)
	}
	shop.N = second
	shop.SetVersion("2")
	shop.Deploy(0, "-settle", "0s")
	if awaitZero(nil) != second {
		t.Error("a returning server or a deploy has moved the number")
	}

	second.Must("drain", second.Name)
	awaitZero(second)
}

func TestOnlyReadersAreReplacedForTheNumber(t *testing.T) {
	p, nodes := newProject(t, 2)
	first, second := nodes[0], nodes[1]
	p.Write("timer.js", "console.log('number', process.env."+spec.DefaultInstanceVar+"); require('http').createServer().listen(3001)")
	first.Must("drain", second.Name) // so the first server gets both numbers
	first.Must("start", "-n", "plain", "-i", "1", lab.App(t, "plain.js"))
	first.Must("start", "-n", "timer", "-i", "1", "-cwd", p.Dir, p.Dir+"/timer.js")
	first.Must("drain", "-undo", second.Name)
	suite.AwaitOutput(t, second, "number 1", "logs", "-nostream", "timer")
	first.Must("drain", first.Name)
	suite.AwaitOutput(t, second, "timer/0 on "+second.Name+" was replaced", "events")
	if output := second.Output(); strings.Count(output, "worker is being replaced") != 1 {
		t.Errorf("an app that never reads its number has lost a worker:\n%s", output)
	}
}
