package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
)

// StallTimeout is how long a silent server keeps its open connections and its workers. Hosts pause their machines for seconds during
// maintenance.
const StallTimeout = 10 * time.Second

// PeerTimeout limits the wait for each peer's response, so that a dead peer cannot stall a cluster-wide request. It allows for the
// handshakes and the request to the farthest peer.
func (v *View) PeerTimeout() time.Duration {
	if v.Members() == nil || v.Gossip == nil { // gossip has not started
		return time.Second
	}
	return time.Second + 3*v.Gossip.Farthest()
}

// Response is one server's result in a FanOut.
type Response[T any] struct {
	Node  string
	Value T
	Err   error
	At    time.Time // estimated time of the response on the local clock: the midpoint of the round trip
}

// FanOut concurrently calls local for this server and remote for each peer, limited only by ctx. Responses are sorted by server name.
func FanOut[T any](ctx context.Context, v *View, peers []mesh.Member, local func(context.Context) (T, error),
	remote func(context.Context, *api.Client) (T, error)) []Response[T] {
	out := make([]Response[T], len(peers)+1)
	var wg sync.WaitGroup
	launch := func(i int, name string, call func() (T, error)) {
		wg.Go(func() {
			start := time.Now()
			value, err := call()
			out[i] = Response[T]{Node: name, Value: value, Err: err, At: start.Add(time.Since(start) / 2)}
		})
	}
	for i, m := range peers {
		launch(i, m.Name, func() (T, error) { return remote(ctx, v.Client(m)) })
	}
	launch(len(peers), v.Node, func() (T, error) { return local(ctx) })
	wg.Wait()
	slices.SortFunc(out, func(a, b Response[T]) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

// LivePeers returns the other members that are up.
func (v *View) LivePeers() []mesh.Member {
	return v.filterPeers(func(m mesh.Member) bool { return m.Status.Up() })
}

// ExpectedPeers returns the other members, up or down, except ones that have left and failed temporary servers.
func (v *View) ExpectedPeers() []mesh.Member {
	return v.filterPeers(func(m mesh.Member) bool { return !m.IsGone() })
}

func (v *View) filterPeers(keep func(mesh.Member) bool) []mesh.Member {
	var out []mesh.Member
	for name, m := range v.Members() {
		if name != v.Node && keep(m) {
			out = append(out, m)
		}
	}
	return out
}
