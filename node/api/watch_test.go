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

// watchedNode answers with the number of its release.
type watchedNode struct {
	server   *Server
	client   *Client
	release  atomic.Uint64
	answered chan struct{} // signals that an answer was worked out
	configs  chan *spec.Cluster
}

func startWatchedNode(t *testing.T, holds bool) *watchedNode {
	t.Helper()
	n := &watchedNode{answered: make(chan struct{}, 1000), configs: make(chan *spec.Cluster, 1)}
	route := OpProgress.By(func(context.Context, Request, ProgressQuery) (Progress, error) {
		p := Progress{Release: n.release.Load()}
		n.answered <- struct{}{}
		return p, nil
	})
	if holds {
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

// watchUntilRelease1 changes the release after the node has worked out the same answer three times, and returns what the client saw.
func (n *watchedNode) watchUntilRelease1(t *testing.T) (seen []uint64) {
	t.Helper()
	go func() {
		for range 3 {
			<-n.answered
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

// A request that is still held when the time of Close is over would end with a broken connection.
func TestCloseAnswersAHeldRequest(t *testing.T) {
	n := startWatchedNode(t, true)
	go func() {
		<-n.answered
		<-n.answered
		_ = n.server.Close() // the cleanup closes it again, and checks
	}()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	answers := 0
	for _, err := range Watch(ctx, n.client, OpProgress, ProgressQuery{}, "web") {
		if err != nil {
			break
		}
		answers++
	}
	if answers < 2 {
		t.Errorf("%d answers before the first error, want the first one and the held one", answers)
	}
}
