package control

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
)

// withPeer returns a server without a configuration. Its only peer, h1, serves these routes on loopback.
func withPeer(t *testing.T, routes ...api.Route) *cluster.View {
	t.Helper()
	key, err := peerport.NewKey()
	must(t, err)
	open := func(name string) *peerport.Mux {
		port, err := peerport.Open(peerport.Options{Bind: "127.0.0.1:0", Key: &key,
			Self: peerport.Identity{ID: name + "-2", Name: name, Role: peerport.RoleServer}})
		must(t, err)
		t.Cleanup(func() { _ = port.Close() })
		return port
	}
	port, peer := open("h1"), member("h1", mesh.Alive)
	server, l := api.NewServer(api.Options{Routes: routes}), port.Listen(peerport.API)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) })
	view := &cluster.View{Node: "h2", ID: "h2-2", Mux: open("h2")}
	peer.Addr = port.Addr().String()
	view.SetMembers(map[string]mesh.Member{"h1": peer})
	t.Cleanup(func() {
		_, _ = view.Close(), server.Close()
		serving.Wait()
	})
	return view
}

// A new server may have the address of a lost one.
func TestOnlyTheServerItselfCountsAsAnswering(t *testing.T) {
	state := &api.ServerState{ID: "h1-2", LastIndex: 7}
	c := &recoveryController{cluster: withPeer(t,
		api.OpLocalStatus.Handle(func(context.Context, api.Request, api.Scope) (api.LocalStatus, error) {
			return api.LocalStatus{Server: state}, nil
		}))}
	for id, want := range map[string]*api.ServerState{"h1-2": state, "h1-1": nil} {
		got, responds := c.askServer(t.Context(), id, c.cluster.Members()["h1"].Addr)
		equal(t, "state of "+id, got, want)
		equal(t, "answer of "+id, responds, want != nil)
	}
}

func TestBackupTakesAPeersSharedPathsWholeOrNotAtAll(t *testing.T) {
	var part bytes.Buffer
	w := backup.NewWriter(&part)
	must(t, errors.Join(w.AddBytes(backup.SharedName("h1", "shop")+"/a", []byte("its data")), w.Close()))
	var sent atomic.Int64
	c := &recoveryController{cluster: withPeer(t,
		api.OpLocalBackup.Handle(func(_ context.Context, _ api.Request, _ io.Reader, out io.Writer) error {
			return errorOf(out.Write(part.Bytes()[:sent.Load()]))
		}))}
	var file bytes.Buffer
	w = backup.NewWriter(&file)
	sent.Store(int64(part.Len()))
	must(t, errors.Join(c.addSharedPaths(t.Context(), w), w.Close()))
	if !strings.Contains(file.String(), "its data") || len(w.Summary.Missing) > 0 {
		t.Errorf("the peer's file is not saved; missing: %q", w.Summary.Missing)
	}
	sent.Store(1024)
	if err := c.addSharedPaths(t.Context(), backup.NewWriter(io.Discard)); !errors.Is(err, backup.ErrDamaged) {
		t.Errorf("with a part that breaks off: got %v, want %v", err, backup.ErrDamaged)
	}
}

func TestSharedPathsAreRestoredOnTheNamedServer(t *testing.T) {
	c := &recoveryController{cluster: withPeer(t,
		api.OpLocalRestoreShared.Handle(func(_ context.Context, _ api.Request, in io.Reader, out io.Writer) error {
			got, err := io.ReadAll(in)
			return errors.Join(err, errorOf(io.WriteString(out, "kept "+string(got))))
		}))}
	client := fixture{t: t}.serve(c.routes())
	var response bytes.Buffer
	restore := func(node string) error {
		return client.Transfer(t.Context(), api.OpRestoreShared, api.Transfer{Params: []string{node}, Send: strings.NewReader("shop"),
			Read: func(r io.Reader) error { return errorOf(response.ReadFrom(r)) }})
	}
	must(t, restore("h1"))
	equal(t, "answer", response.String(), "kept shop")
	wantError(t, restore("h9"), api.CodeNotFound, `there is no server "h9"`)
}

func TestLeaveIsPassedOnToTheNamedServer(t *testing.T) {
	c := &overview{cluster: withPeer(t, api.OpLocalLeave.Handle(func(context.Context, api.Request, api.None) (api.None, error) {
		return api.None{}, api.Errorf(api.CodeInvalid, "", "h1 has the only vote")
	}))}
	client := fixture{t: t}.serve([]api.Route{api.OpLeaveMember.Handle(c.handleLeaveMember)})
	wantError(t, errorOf(api.Ask(t.Context(), client, api.OpLeaveMember, api.None{}, "h1")), api.CodeInvalid, "h1 has the only vote")
}
