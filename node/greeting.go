package node

import (
	"fmt"
	"os"

	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
)

// greet tells the operator that the node runs, and how to add the next one.
func (n *Node) greet() {
	fmt.Fprintf(n.o.Out, "meshnode %s: node %s, peer port %s, data %s\n", api.ShortVersion(n.o.Version), n.s.Node, n.joiner.Addr, n.dir.Dir)
	switch {
	case n.joiner.Founder:
		fmt.Fprintln(n.o.Out, "founded a new cluster; start the next server with:")
		fmt.Fprintf(n.o.Out, "  %s\n", n.nextServer())
		if !n.s.Insecure {
			fmt.Fprintln(n.o.Out, "without the key it shows a code, and is let in with: meshnode admit <code>")
		}
	case n.cluster.State().ID != "":
		fmt.Fprintln(n.o.Out, "rejoining its cluster")
	default:
		fmt.Fprintf(n.o.Out, "joining by %v\n", n.joiner.Join)
	}
}

// nextServer is the command line for the next server. The key itself is shown on a terminal only: elsewhere it would stay in a log.
func (n *Node) nextServer() string {
	line := "meshnode -join " + n.joiner.Addr
	switch f, ok := n.o.Out.(*os.File); {
	case n.s.Insecure:
		return line + " -insecure"
	case n.joiner.NewKey && ok && isTerminal(f):
		return "MESHNODE_KEY=" + n.joiner.Keys.Text() + " " + line
	case !n.joiner.NewKey:
		return "MESHNODE_KEY=<the same key> " + line
	default:
		return "MESHNODE_KEY=<the text in " + n.dir.Path(join.KeyFile) + "> " + line
	}
}

func isTerminal(f *os.File) bool {
	fi, err := f.Stat()
	return err == nil && fi.Mode()&os.ModeCharDevice != 0
}
