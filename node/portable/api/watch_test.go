package api

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/store/spec"
)

// watchedNode is a fake node that responds with its current release number.
type watchedNode struct {
	server   *Server
	client   *Client
	release  atomic.Uint64
	computed chan struct{} // signals each computed response
	configs  chan *spec.Cluster
}

func startWatchedNode(t *testing.T, longPolls bool) *watchedNode {
	t.Helper()
	n := &watchedNode{computed: make(chan struct{}, 1000), configs: make(chan *spec.Cluster, 1)}
	route := OpProgress.Handle(func(context.Context, Request, ProgressQuery) (Progress, error) {
		p := Progress{Release: n.release.Load()}
		n.computed <- struct{}{}
		return p, nil
	})
	if longPolls {
		route = route.Watchable(func(context.Context) <-chan *spec.Cluster { return n.configs })
	}
	n.server = NewServer(Options{Routes: []Route{route}, Access: Access{Caller: SocketCaller}})
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "unix", t.TempDir()+"/s")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- n.server.Serve(l) }()
	n.client = NewClient(func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", l.Addr().String())
	})
	t.Cleanup(func() {
		n.client.Close()
		if err := errors.Join(n.server.Close(), <-served); err != nil {
			t.Error(err)
		}
	})
	return n
}

// watchUntilRelease1 changes the release once the node has computed three equal responses. It returns the releases that the client saw.
func (n *watchedNode) watchUntilRelease1(t *testing.T) (seen []uint64) {
	t.Helper()
	go func() {
		for range 3 {
			<-n.computed
		}
		n.release.Store(1)
		n.configs <- nil
	}()
	for p, err := range Watch(t.Context(), n.client, OpProgress, ProgressQuery{}, "web") {
		if err != nil {
			t.Fatal(err)
		}
		if seen = append(seen, p.Release); p.Release == 1 {
			break
		}
	}
	return seen
}

func TestWatchYieldsOnlyChanges(t *testing.T) {
	if seen := startWatchedNode(t, true).watchUntilRelease1(t); !slices.Equal(seen, []uint64{0, 1}) {
		t.Errorf("the client saw the releases %v, want 0 and 1", seen)
	}
}

func TestWatchAsksAnOlderNodeAgain(t *testing.T) {
	if seen := startWatchedNode(t, false).watchUntilRelease1(t); len(seen) < 4 {
		t.Errorf("the client saw the releases %v, want each answer", seen)
	}
}

// Closing the server completes a pending long poll, which would otherwise end with a broken connection at the shutdown timeout.
func TestCloseAnswersAHeldRequest(t *testing.T) {
	n := startWatchedNode(t, true)
	go func() {
		<-n.computed
		<-n.computed
		_ = n.server.Close() // the cleanup closes it again and checks the error
	}()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	responses := 0
	for _, err := range Watch(ctx, n.client, OpProgress, ProgressQuery{}, "web") {
		if err != nil {
			break
		}
		responses++
	}
	if responses < 2 {
		t.Errorf("%d answers before the first error, want the first one and the held one", responses)
	}
}
