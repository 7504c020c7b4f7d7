package events

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
)

// The IDs of these events begin so. Gossip cannot tell a stop from a failure, because a stopped server stays a member.
const startPrefix, stopPrefix = "start/", "stop/"

// RecordStart notes that this node has started.
func (r *Recorder) RecordStart(version string) {
	r.Record(api.Event{ID: startPrefix + rand.Text()[:16], Kind: "server",
		Text: fmt.Sprintf("the node of %s has started, version %s", r.cluster.Node, version)})
}

// RecordStop notes that this node stops in order. It gives the event to the keepers itself, because Run may have ended.
func (r *Recorder) RecordStop(ctx context.Context) {
	e := r.stamp(api.Event{ID: stopPrefix + rand.Text()[:16], Kind: "server", Text: "the node of " + r.cluster.Node + " is stopping"})
	r.Add(e)
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	others, _ := r.listKeepers()
	// A keeper that misses it gets it after the next start.
	cluster.Ask(ctx, r.cluster, others, func(context.Context) (api.None, error) { return api.None{}, nil },
		func(ctx context.Context, peer *api.Client) (api.None, error) {
			return api.Ask(ctx, peer, api.OpCopyEvents, api.EventBatch{Events: []api.Event{e}})
		})
}

// RecordMembers notes what has become of the other servers.
func (r *Recorder) RecordMembers(before, now map[string]mesh.Member) {
	for _, e := range describeMembers(before, now, r.cluster.Node, r.wasStopping) {
		r.Record(e)
	}
}

// wasStopping reports whether a server has announced its stop, and no start since. Both events have the time of its own clock.
func (l *Log) wasStopping(node string) (stopping bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.groups[groupOf(api.Event{Kind: "server"})] {
		if isStop := strings.HasPrefix(e.ID, stopPrefix); e.Node == node && (isStop || strings.HasPrefix(e.ID, startPrefix)) {
			stopping = isStop
		}
	}
	return stopping
}
