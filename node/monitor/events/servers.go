package events

import (
	"context"
	"fmt"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
)

// stopID names the stop of one run of a node. Gossip cannot tell a stop from a failure, because a stopped server stays a member.
func stopID(m mesh.Member) string { return fmt.Sprintf("stop/%s/%d", m.Name, m.StartedAt.UnixMilli()) }

// RecordStop notes that this node stops in order. It gives the event to the keepers itself, because Run may have ended.
func (r *Recorder) RecordStop(ctx context.Context) {
	self := r.cluster.Node
	e := r.stamp(api.Event{ID: stopID(r.cluster.Members()[self]), Kind: "server", Text: "the node of " + self + " is stopping"})
	r.Add(e)
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	others, _ := r.cluster.Keepers(keepers)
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

// wasStopping reports whether a server has announced the stop of its last run.
func (l *Log) wasStopping(m mesh.Member) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ids[stopID(m)]
}

// ListStopped returns the permanent servers whose last run has announced its stop.
func (r *Recorder) ListStopped() (names []string) {
	for name, m := range r.cluster.Members() {
		if !m.IsTemporary() && r.wasStopping(m) {
			names = append(names, name)
		}
	}
	return names
}
