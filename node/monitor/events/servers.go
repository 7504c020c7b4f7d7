package events

import (
	"context"
	"fmt"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
)

// stopID returns the event ID for a node process's graceful stop. The event is needed because gossip reports a stop as a failure.
func stopID(m mesh.Member) string { return fmt.Sprintf("stop/%s/%d", m.Name, m.StartedAt.UnixMilli()) }

// RecordStop records this node's graceful stop. Run may have returned, so it sends the event itself to the servers that replicate the log.
func (r *Recorder) RecordStop(ctx context.Context) {
	self := r.cluster.Node
	e := r.stampEvent(api.Event{ID: stopID(r.cluster.Members()[self]), Kind: "server", Text: "the node of " + self + " is stopping"})
	r.Add(e)
	ctx, cancel := context.WithTimeout(ctx, r.cluster.PeerTimeout())
	defer cancel()
	cluster.SendToLogReplicas(ctx, r.cluster, api.OpCopyEvents, api.EventBatch{Events: []api.Event{e}})
}

// RecordMembers records status changes of peers.
func (r *Recorder) RecordMembers(before, after map[string]mesh.Member) {
	for _, e := range describeMembers(before, after, r.cluster.Node, r.hasAnnouncedStop) {
		r.Record(e)
	}
}

func (l *Log) hasAnnouncedStop(m mesh.Member) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ids[stopID(m)]
}

// ListStopped returns the permanent servers whose latest node process announced a graceful stop.
func (r *Recorder) ListStopped() (names []string) {
	for name, m := range r.cluster.Members() {
		if !m.IsTemporary() && r.hasAnnouncedStop(m) {
			names = append(names, name)
		}
	}
	return names
}
