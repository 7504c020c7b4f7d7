package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/mesh/meshtest"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
)

func TestReminderRepeatsAfterAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r reminder
		for i, tt := range []struct {
			after     time.Duration
			key, text string
			want      bool
		}{{0, "a", "x", true}, {0, "b", "x", true}, {29 * time.Second, "a", "x", false}, {time.Second, "a", "x", true},
			{0, "a", "x", false}, {0, "a", "y", true}} {
			time.Sleep(tt.after)
			if got := r.due(tt.key, tt.text); got != tt.want {
				t.Errorf("step %d: got %v, want %v", i, got, tt.want)
			}
		}
	})
}

func TestErrorsThatEndANewServer(t *testing.T) {
	for _, tt := range []struct {
		err   error
		final bool
		text  string
	}{
		{peerport.ErrWrongKey, true, peerport.ErrWrongKey.Error() + " than this server; copy cluster.key from it"},
		{peerport.ErrPeerSecure, true, peerport.ErrPeerSecure.Error()}, {peerport.ErrPeerInsecure, true, peerport.ErrPeerInsecure.Error()},
		{api.Errorf(api.CodeConflict, "", "x"), true, "dial: x"}, {api.Errorf(api.CodeInvalid, "", "x"), true, "dial: x"},
		{api.Errorf(api.CodeUnavailable, "", "x"), false, "dial: x"}, {context.DeadlineExceeded, false, "no answer"},
		{&net.OpError{Err: errors.New("refused")}, false, "refused"},
	} {
		if err := fmt.Errorf("dial: %w", tt.err); final(err) != tt.final || Explain(err).Error() != tt.text {
			t.Errorf("%v: got %v and %q, want %v and %q", err, final(err), Explain(err), tt.final, tt.text)
		}
	}
}

func TestTargetsOfARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookUps sync.WaitGroup
		defer lookUps.Wait()
		j := newSoloJoiner(t)
		j.Addr, j.opts.Settings.Bind = "127.0.0.1:2", "127.0.0.1:1"
		j.Join = []string{"127.0.0.1:3", "127.0.0.1:1", j.Addr, "127.0.0.1:3", "127.0.0.1:4"}
		if got, want := j.targets(t.Context(), newNames(&lookUps)), []string{"127.0.0.1:3", "127.0.0.1:4"}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		for port := range greetings {
			j.Join = append(j.Join, fmt.Sprint("127.0.0.1:", 10+port))
		}
		if got := j.targets(t.Context(), newNames(&lookUps)); len(got) != greetings {
			t.Errorf("got %v, want %d addresses", got, greetings)
		}
		many := make(map[string]mesh.Member)
		for i := range manyMembers + 1 {
			many[fmt.Sprint("h", i)] = mesh.Member{Status: mesh.Alive}
		}
		j.Cluster.SetMembers(many)
		if got := j.targets(t.Context(), newNames(&lookUps)); len(got) != greetingsAmongMany {
			t.Errorf("among many: got %v, want %d addresses", got, greetingsAmongMany)
		}
		for status, want := range map[mesh.Status]bool{mesh.Alive: true, mesh.Suspect: false} {
			j.Cluster.SetMembers(map[string]mesh.Member{"h2": {Name: "h2", ID: j.ID, Status: status}})
			if got := j.areAllServersAlive(); got != want {
				t.Errorf("%v: got %v, want %v", status, got, want)
			}
		}
	})
}

// withPeer returns a single server with gossip. Its join address leads to a fake peer that handles hellos with respond.
func withPeer(t *testing.T, respond func() (api.Hello, error)) *Joiner {
	t.Helper()
	j, network := newSoloJoiner(t), meshtest.New(meshtest.Options{})
	hello := api.OpHello.Handle(func(context.Context, api.Request, api.Hello) (api.Hello, error) { return respond() })
	server := api.NewServer(api.Options{Routes: []api.Route{hello}})
	// Close these after the ports: closing may wait for a timer, and fake time stands still while a real port is open.
	t.Cleanup(func() {
		_ = server.Close()
		if j.Cluster.Gossip != nil {
			j.Cluster.Gossip.Close()
		}
		network.Close()
	})
	open := func(name, id string) *peerport.Mux {
		self := peerport.Identity{ID: id, Name: name, Role: peerport.RoleServer}
		m, err := peerport.Open(peerport.Options{Bind: "127.0.0.1:0", Self: self})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { m.Close() })
		return m
	}
	peer, host := open("h1", "h1-1"), network.Host("192.0.2.2:7946")
	l := peer.Listen(peerport.API)
	go func() { _ = server.Serve(l) }()
	j.Cluster.Mux, j.Join = open("h2", "h2-2"), []string{peer.Addr().String()}
	packets, err := host.Packets()
	if err != nil {
		t.Fatal(err)
	}
	refuse := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
	j.Cluster.Gossip, err = mesh.Open(mesh.Options{Self: mesh.Member{Name: "h2", ID: j.ID, Addr: host.Addr()}, Packets: packets,
		GossipListener: j.Cluster.Mux.Listen(peerport.Gossip), LoadListener: j.Cluster.Mux.Listen(peerport.Load),
		DialGossip: refuse, DialLoad: refuse})
	if err != nil {
		t.Fatal(err)
	}
	return j
}

// cancelOnWrite cancels a context when the first log line is written.
type cancelOnWrite context.CancelFunc

func (cancel cancelOnWrite) Write(b []byte) (int, error) { cancel(); return len(b), nil }

func TestRefusalsThatEndAMember(t *testing.T) {
	for code, want := range map[string]string{api.CodeGivenUp: "was given up", api.CodeExpelled: "refused", api.CodeConflict: "<nil>"} {
		synctest.Test(t, func(t *testing.T) {
			j := withPeer(t, func() (api.Hello, error) { return api.Hello{}, api.Errorf(code, "", "refused") })
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var ended error
			j.dir, j.opts.Shutdown = openTestFolder(t), func(why error) { ended = why }
			j.log = hclog.New(&hclog.LoggerOptions{Output: cancelOnWrite(cancel), Level: hclog.Warn})
			if err := os.MkdirAll(j.dir.Path("raft"), 0o700); err != nil {
				t.Fatal(err)
			}
			j.Run(ctx)
			if !strings.Contains(fmt.Sprint(ended), want) || j.Rejoined() != (ended == nil) {
				t.Errorf("%s: got %v, rejoined %v; want %s", code, ended, j.Rejoined(), want)
			}
			if _, err := os.Stat(j.dir.Path(givenUpFile)); (err == nil) != (code == api.CodeGivenUp) {
				t.Errorf("%s: the mark of a server that was given up: %v", code, err)
			}
		})
	}
}

func TestAnswersToAGreeting(t *testing.T) { synctest.Test(t, testHelloResponses) }

func testHelloResponses(t *testing.T) {
	responses := make(chan api.Hello, 1)
	j := withPeer(t, func() (api.Hello, error) { return <-responses, nil })
	j.Cluster.SetMembers(map[string]mesh.Member{"h1": {Name: "h1", ID: "h1-1", Status: mesh.Alive}})
	for _, tt := range []struct {
		hello api.Hello
		want  string
	}{
		{api.Hello{ID: j.ID}, "member true"},
		{api.Hello{ID: "h1-1", Cluster: "c1", Protocol: protocol}, "member true"},
		{api.Hello{ID: "h1-1", Cluster: "c1", Protocol: protocol + 1}, "of the peer protocol"},
		{api.Hello{ID: "h1-1", Cluster: "c1", Protocol: protocol, Unseen: true}, "member false"},
		{api.Hello{ID: "h1-2", Cluster: "c1", Protocol: protocol}, "member false"},
		{api.Hello{ID: "h1-1", Cluster: "c1", Protocol: protocol, Level: feature.Oldest - 1}, "upgrade all servers to 0.1.0"},
		{api.Hello{ID: "h1-1", Protocol: protocol}, errWaits.Error()},
		{api.Hello{ID: "h1-1", Cluster: "c2", Protocol: protocol, Fresh: true}, "about to give it up"},
		{api.Hello{ID: "h1-1", Cluster: "c2", Protocol: protocol, Configured: true}, "giving up the empty cluster for c2"},
	} {
		var ended error
		j.opts.Shutdown, tt.hello.Node = func(why error) { ended = why }, "h1"
		tt.hello.Level = cmp.Or(tt.hello.Level, feature.Current)
		responses <- tt.hello
		member, err := j.joinBy(t.Context(), j.Join[0])
		if got := fmt.Sprint("member ", member, " ", err, " ", ended); !strings.Contains(got, tt.want) {
			t.Fatalf("%+v: got %s, want %s", tt.hello, got, tt.want)
		}
	}
}
