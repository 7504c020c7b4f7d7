package node

import (
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/cluster/join"
	"meshnode/node/traffic/visitors"
)

func TestPartsCloseInReverseWhateverFails(t *testing.T) {
	var logged strings.Builder
	n := &Node{log: hclog.New(&hclog.LoggerOptions{Output: &logged})}
	var closed []error
	for _, err := range []error{nil, net.ErrClosed, io.ErrShortWrite} {
		n.closeLater("part", func() error {
			closed = append(closed, err)
			return err
		})
	}
	n.close()
	if want := []error{io.ErrShortWrite, net.ErrClosed, nil}; !slices.Equal(closed, want) {
		t.Errorf("got %v, want %v", closed, want)
	}
	if got := logged.String(); strings.Count(got, "not closed cleanly") != 1 || !strings.Contains(got, io.ErrShortWrite.Error()) {
		t.Errorf("got %q, want one warning, of the real failure", got)
	}
}

func TestFirstReasonToEndCounts(t *testing.T) {
	n := &Node{life: lifecycle{stop: make(chan error, 1)}}
	n.end(io.EOF)
	n.end(io.ErrShortWrite)
	if got := <-n.life.stop; !errors.Is(got, io.EOF) {
		t.Errorf("got %v, want %v", got, io.EOF)
	}
}

func TestFounderKeepsItsKeyOutOfLogs(t *testing.T) {
	key, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	dir := &join.Folder{Dir: "/data"}
	for _, tt := range []struct {
		insecure, newKey bool
		want             string
	}{
		{false, true, "  MESHNODE_KEY=<the text in " + dir.Path(join.KeyFile) + "> meshnode -join a:7946\n"},
		{false, false, "  MESHNODE_KEY=<the same key> meshnode -join a:7946\n"},
		{true, false, "  meshnode -join a:7946 -insecure\n"},
	} {
		var out strings.Builder
		n := &Node{o: RunOptions{Out: &out}, dir: dir, joiner: &join.Joiner{}}
		n.s.Insecure, n.joiner.NewKey, n.joiner.Founder = tt.insecure, tt.newKey, true
		n.joiner.Addr, n.joiner.Keys = "a:7946", join.NewKeyring(key)
		n.greet()
		if got := out.String(); !strings.Contains(got, tt.want) || strings.Contains(got, "meshnode admit") == tt.insecure {
			t.Errorf("got %q, want %q, and a word of admit only with a key", got, tt.want)
		}
	}
}

func TestNodeIsHealthyUntilItDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := clustertest.Open(t.Context(), t.TempDir(), "a-1")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		n := &Node{cluster: &cluster.View{Store: st}}
		n.visitors.Store(visitors.New(visitors.Options{Cluster: n.cluster}))
		for draining, want := range map[bool]string{false: "ok", true: "draining"} {
			n.cluster.Draining.Store(draining)
			if ok, got := n.healthy(); ok == draining || got != want {
				t.Errorf("got %v, %q; want %v, %q", ok, got, !draining, want)
			}
		}
	})
}
