package join

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

// newServer opens a server that founds a cluster, with its peer port on loopback. A nil key makes it insecure.
func newServer(t *testing.T, name string, key *peerport.Key) *Joiner {
	t.Helper()
	s := config.Settings{Node: name, Bind: "127.0.0.1:0", Insecure: key == nil}
	if key != nil {
		s.Key = key.String()
	}
	j, err := Open(t.Context(), Options{Settings: s, Folder: openTestFolder(t), Logger: hclog.NewNullLogger()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.Cluster.Mux.Close() })
	return j
}

// newSeed starts the leader of a one-server cluster, which accepts admission requests from servers without the key.
func newSeed(t *testing.T, key *peerport.Key) *Joiner {
	t.Helper()
	j := newServer(t, "seed", key)
	st, err := clustertest.Open(t.Context(), j.dir.Path("raft"), j.ID)
	if err != nil {
		t.Fatal(err)
	}
	j.Cluster.Store = st
	l := j.Cluster.Mux.Listen(peerport.Admit)
	var wait sync.WaitGroup
	wait.Go(func() { j.Admissions.Serve(t.Context(), l) })
	t.Cleanup(func() {
		l.Close()
		wait.Wait()
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	return j
}

// newKeyless returns a server that has settings but no cluster key or state.
func newKeyless(t *testing.T, s config.Settings, out io.Writer) *Joiner {
	t.Helper()
	return &Joiner{Self: Self{Identity: Identity{ID: s.Node + "-1"}, Join: s.Join}, Cluster: &cluster.View{Node: s.Node}, dir: openTestFolder(t), log: hclog.NewNullLogger(),
		opts: Options{Settings: s, Out: out, OnWait: func() error { return nil }}}
}

func testKey(t *testing.T) *peerport.Key {
	t.Helper()
	k, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return &k
}

// startNewcomer requests admission at addr in the background. It returns the newcomer's data folder, the admission codes that it prints,
// and a function that waits for the result.
func startNewcomer(t *testing.T, addr string) (dir *Folder, codes <-chan string, result func() (*peerport.Key, error)) {
	t.Helper()
	r, w := io.Pipe()
	j := newKeyless(t, config.Settings{Node: "new"}, w)
	shown := make(chan string, 16)
	var wait sync.WaitGroup
	wait.Go(func() {
		lines := bufio.NewScanner(r)
		for lines.Scan() {
			if _, code, ok := strings.Cut(lines.Text(), "meshnode admit "); ok {
				shown <- code
			}
		}
	})
	var key *peerport.Key
	var err error
	ctx, cancel := context.WithCancel(t.Context())
	wait.Go(func() {
		a := &applicant{j: j}
		for key == nil && err == nil {
			key, err = a.ask(ctx, addr)
		}
		w.Close()
	})
	t.Cleanup(func() {
		cancel()
		wait.Wait()
	})
	return j.dir, shown, func() (*peerport.Key, error) {
		wait.Wait()
		return key, err
	}
}

func enterCode(t *testing.T, j *Joiner, code string) (api.Admission, error) {
	t.Helper()
	return j.Admissions.admitByCode(t.Context(), api.Request{}, api.AdmitRequest{Code: code})
}

func TestAdmission(t *testing.T) {
	key := testKey(t)
	j := newSeed(t, key)
	dir, codes, result := startNewcomer(t, j.Addr)
	code := <-codes
	if list, err := j.Admissions.listAllAdmissions(t.Context(), api.Request{}, api.None{}); err != nil || len(list) != 1 ||
		list[0].Node != "new" || list[0].ID != "new-1" || list[0].Via != "seed" {
		t.Errorf("%+v, %v", list, err)
	}
	if _, err := enterCode(t, j, "ABCDE"); api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("half a code: %v", err)
	}
	if _, err := enterCode(t, j, flip(code, 0)); api.CodeOf(err) != api.CodeNotFound {
		t.Errorf("another code: %v", err)
	}
	if _, err := enterCode(t, j, flip(code, len(code)-1)); api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("another end of the code: %v", err)
	}
	again := <-codes
	if again == code {
		t.Error("the code that was mistyped is shown again")
	}
	got, err := enterCode(t, j, strings.ToLower(again))
	if err != nil || got.Node != "new" {
		t.Fatalf("%+v, %v", got, err)
	}
	if tr := Trusted(j.Cluster.State(), "new-1", nil); tr == nil || tr.By != spec.TrustedByCode {
		t.Errorf("%+v", tr)
	}
	if k, err := result(); err != nil || *k != *key {
		t.Errorf("%v", err)
	}
	if stored, err := readKey(dir.Path(KeyFile)); err != nil || *stored != *key {
		t.Error(err)
	}
	if fi, err := os.Stat(dir.Path(KeyFile)); err != nil || fi.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", fi.Mode(), err)
	}
}

// flip changes one letter of a code.
func flip(code string, at int) string {
	other := "A"
	if code[at] == 'A' {
		other = "B"
	}
	return code[:at] + other + code[at+1:]
}

func TestWrongCodesArePaused(t *testing.T) {
	j := newSeed(t, testKey(t))
	_, codes, _ := startNewcomer(t, j.Addr)
	code := <-codes
	for range 5 {
		if _, err := enterCode(t, j, flip(code, 0)); api.CodeOf(err) != api.CodeNotFound {
			t.Fatal(err)
		}
	}
	if _, err := enterCode(t, j, code); api.CodeOf(err) != api.CodeUnavailable {
		t.Errorf("the right code after five wrong ones: %v", err)
	}
}

// A server without a key and with no join address but its own fails with an error that names both remedies.
func TestNobodyToAsk(t *testing.T) {
	for _, join := range [][]string{nil, {"127.0.0.1:7946"}} {
		j := newKeyless(t, config.Settings{Node: "a", Bind: "127.0.0.1:7946", Join: join}, io.Discard)
		if _, err := j.askAdmission(t.Context()); err == nil || !strings.Contains(err.Error(), "-join") || !strings.Contains(err.Error(), j.dir.Path(KeyFile)) {
			t.Errorf("%v: %v", join, err)
		}
	}
}

func TestNoKeyToGive(t *testing.T) {
	j := newServer(t, "seed", nil)
	if _, err := enterCode(t, j, "ABCD-EFGH-JKLM"); api.CodeOf(err) != api.CodeInvalid {
		t.Error(err)
	}
	_, _, result := startNewcomer(t, j.Addr)
	if _, err := result(); !errors.Is(err, peerport.ErrPeerInsecure) {
		t.Error(err)
	}
}

// A peer that holds the cluster key still cannot send a hello under another server's name or ID.
func TestFalseName(t *testing.T) {
	key := testKey(t)
	j, peer := newServer(t, "seed", key), newServer(t, "peer", key)
	srv := api.NewServer(api.Options{Routes: j.PeerRoutes(), Access: api.Access{Caller: func(c net.Conn) api.Caller {
		identity, _ := peerport.PeerOf(c)
		return api.Caller{Via: api.ViaPeer, Certificate: identity.Name, Serial: identity.ID}
	}}})
	var wait sync.WaitGroup
	wait.Go(func() { _ = srv.Serve(j.Cluster.Mux.Listen(peerport.API)) })
	defer wait.Wait()
	defer srv.Close()
	c := peer.Cluster.ClientAt(j.Addr)
	defer c.Close()
	for from, want := range map[api.Hello]string{
		{Node: "peer", ID: peer.ID}:   "",
		{Node: "other", ID: peer.ID}:  api.CodeInvalid,
		{Node: "peer", ID: "other-1"}: api.CodeInvalid,
		{Node: "seed", ID: j.ID}:      api.CodeInvalid,
	} {
		from.Protocol, from.Level = protocol, feature.Current
		if _, err := api.Ask(t.Context(), c, api.OpHello, from); api.CodeOf(err) != want {
			t.Errorf("%+v: %v", from, err)
		}
	}
}
