package control

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/mesh/meshtest"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/node/databases"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/node/workers"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// fixture is the server h2 with four cores, a real configuration and no data plane.
type fixture struct {
	*appController
	t *testing.T
}

// advanceClock advances fake time. It panics outside a synctest bubble.
func advanceClock(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// withServer runs test with a new fixture in a synctest bubble.
func withServer(t *testing.T, test func(t *testing.T, f fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		view := newSoloView(t)
		key, err := peerport.NewKey()
		must(t, err)
		keys := join.NewKeyring(key)
		log := hclog.NewNullLogger()
		f := fixture{t: t, appController: &appController{cluster: view, keys: keys, log: log,
			workers:     workers.New(workers.Options{Cluster: view, Cores: 4}),
			credentials: &credentialChecker{cluster: view, keys: keys}}}
		f.view = &overview{cluster: view, keys: keys, log: log, started: time.Now(),
			insights:     NewInsights(filepath.Join(t.TempDir(), "events"), view, keys, log),
			databases:    databases.New(databases.Options{Cluster: view, Keys: keys}),
			splitSetting: func(_ context.Context, _, value string) (string, error) { return value, nil }}
		f.setOthers()
		test(t, f)
	})
}

func (f fixture) newRecovery() *recoveryController {
	return &recoveryController{cluster: f.cluster, keys: f.keys, files: f.workers.Files, data: f.workers.Data, log: f.log}
}

func (f fixture) newLocal() *localController {
	return &localController{cluster: f.cluster, keys: f.keys, sup: f.sup, workers: f.workers, databases: f.view.databases,
		insights: f.view.insights, joiner: &join.Joiner{Self: join.Self{Started: f.view.started}}}
}

func (f fixture) newControl() *Control {
	return &Control{cluster: f.cluster, keys: f.keys, databases: f.view.databases, log: f.log, view: f.view}
}

func member(name string, status mesh.Status) mesh.Member {
	return mesh.Member{Name: name, ID: name + "-2", Status: status, Level: int(feature.Current)}
}

func temporaryMember(name string, status mesh.Status) mesh.Member {
	return mesh.Member{Name: name, ID: name + "-" + mesh.TemporaryMark + "12345678", Status: status, Level: int(feature.Current)}
}

func (f fixture) setOthers(others ...mesh.Member) {
	all := map[string]mesh.Member{"h2": member("h2", mesh.Alive)}
	for _, m := range others {
		all[m.Name] = m
	}
	f.cluster.SetMembers(all)
}

// openGossip starts gossip on an isolated fake network.
func (f fixture) openGossip(id string) {
	f.t.Helper()
	network := meshtest.New(meshtest.Options{})
	f.t.Cleanup(func() { network.Close() })
	host := network.Host("10.0.0.1:7946")
	packets, err := host.Packets()
	must(f.t, err)
	refuse := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
	f.cluster.Gossip, err = mesh.Open(mesh.Options{Self: mesh.Member{Name: "h2", ID: id, Addr: host.Addr()}, Packets: packets,
		GossipListener: &pipeListener{conns: make(chan net.Conn)}, LoadListener: &pipeListener{conns: make(chan net.Conn)},
		DialGossip: refuse, DialLoad: refuse})
	must(f.t, err)
	f.t.Cleanup(func() { f.cluster.Gossip.Close() })
}

func (f fixture) commit(c fsm.Command) {
	f.t.Helper()
	_, err := f.cluster.Propose(f.t.Context(), c)
	must(f.t, err)
}

func newApp(name, command string) spec.App {
	return spec.App{Name: name, Command: []string{command}, Dir: "/"}.WithDefaults()
}

// put stores an app. If serves is set, a new release begins a rollout.
func (f fixture) put(app spec.App, serves bool) {
	f.t.Helper()
	f.commit(fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any, Serves: serves, Time: 1000}})
}

func (f fixture) place(app spec.App, placed map[string]int) {
	f.t.Helper()
	f.put(app, false)
	f.commit(fsm.Command{Place: &fsm.Place{App: app.Name, PrevModified: f.app(app.Name).Modified, Placed: placed}})
}

func (f fixture) app(name string) spec.App { return f.cluster.State().Apps.Get(name) }

type pipeListener struct {
	conns chan net.Conn
	once  sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.conns) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// serve serves routes over in-memory pipes and returns a client, for handlers that read path parameters.
func (f fixture) serve(routes []api.Route) *api.Client {
	l := &pipeListener{conns: make(chan net.Conn)}
	server := api.NewServer(api.Options{Routes: routes,
		Access: api.Access{Caller: func(net.Conn) api.Caller { return api.Caller{Via: api.ViaSocket, Role: api.RoleAdmin} }}})
	go func() { _ = server.Serve(l) }()
	client := api.NewClient(func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		l.conns <- far
		return near, nil
	})
	f.t.Cleanup(func() { client.Close(); server.Close() })
	return client
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("%s (-want +got):\n%s", what, d)
	}
}

func wantError(t *testing.T, err error, code, text string) {
	t.Helper()
	if err == nil || api.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v with code %q, want %q with code %q", err, api.CodeOf(err), text, code)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func summaries(all []api.Warning) (out []string) {
	for _, w := range all {
		out = append(out, w.Code+": "+w.What)
	}
	return out
}
