package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/api/feature"
	"meshnode/store/fsm"
)

// SilenceTimeout limits the wait for an unresponsive server. A server that has just died still counts as up for a second or two.
const SilenceTimeout = 10 * time.Second

// PeerSupports reports whether gossip proves that one member has a feature. It sends no request, so the data plane may call it.
func (v *View) PeerSupports(node string, f feature.Feature) bool {
	lowest, _ := feature.DeriveFromGossip(v.Members()[node].Level)
	return lowest.Supports(f)
}

// Supports reports whether all servers, up or down, are known to have a feature. To refuse a user's request, call Require.
func (v *View) Supports(ctx context.Context, f feature.Feature) bool {
	return v.FetchLevel(ctx).Supports(f)
}

// FetchLevel returns the level that all servers, up or down, are known to have.
func (v *View) FetchLevel(ctx context.Context) feature.Level {
	level := feature.Current
	for _, p := range v.fetchPeerLevels(ctx, func(p peerLevel) bool { return p.lowest < p.highest }) {
		level = min(level, p.lowest)
	}
	if level == feature.Current {
		return level
	}
	return max(level, v.deriveStoredLevel())
}

// Require returns an error with the given code if FindOutdated finds a server. action completes "which cannot".
func (v *View) Require(ctx context.Context, f feature.Feature, code, action string) error {
	node, err := v.FindOutdated(ctx, f)
	if node == "" {
		return err
	}
	return api.Errorf(code, "upgrade that server first", "the server %s runs an older version of meshnode, which cannot %s", node, action)
}

// FindOutdated returns the first server that is known to lack a feature, or "". A server that is down and may have the feature passes,
// so that an outage does not block the operator.
func (v *View) FindOutdated(ctx context.Context, f feature.Feature) (string, error) {
	isUncertain := func(p peerLevel) bool { return !p.lowest.Supports(f) && p.highest.Supports(f) }
	isInUse := sync.OnceValue(func() bool { return v.deriveStoredLevel().Supports(f) })
	for deadline := time.Now().Add(SilenceTimeout); ; {
		silent := ""
		for _, p := range v.fetchPeerLevels(ctx, isUncertain) {
			switch {
			case !p.highest.Supports(f) && (p.Status.Up() || !isInUse()):
				return p.Name, nil
			case isUncertain(p) && p.Status.Up() && !isInUse():
				silent = p.Name
			}
		}
		if silent == "" {
			return "", nil
		}
		if err := WaitForSilent(ctx, silent, deadline); err != nil {
			return "", err
		}
	}
}

// WaitForSilent pauses before a server that is up and has not answered is asked again. It fails after the deadline.
func WaitForSilent(ctx context.Context, node string, deadline time.Time) error {
	if time.Now().After(deadline) {
		return api.Errorf(api.CodeFailed, "see: meshnode doctor; then try again",
			"the server %s is up and does not answer, so it is unknown whether it can take the change", node)
	}
	select {
	case <-time.After(100 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// deriveStoredLevel returns the level needed to read the configuration. Waiting protects no server below it, which halts anyway.
func (v *View) deriveStoredLevel() feature.Level {
	return feature.DeriveFromFormat(fsm.MinStateVersion(v.State()))
}

// peerLevel is the range in which a peer's level lies.
type peerLevel struct {
	mesh.Member
	lowest, highest feature.Level
}

// listPeerLevels returns the peers that are up or expected back, sorted by name.
func (v *View) listPeerLevels() (peers []peerLevel) {
	members := v.Members()
	for name, m := range members {
		if name != v.Node && (!m.IsGone() || !m.IsTemporary() && v.Store.IsServer(m.ID)) {
			lowest, highest := feature.DeriveFromGossip(m.Level)
			peers = append(peers, peerLevel{m, lowest, highest})
		}
	}
	for _, s := range v.PermanentServers() { // Raft remembers the servers that gossip has forgotten
		_, isMember := v.MemberByID(s.ID)
		_, isReplaced := members[ServerName(s.ID)]
		if s.ID != v.ID && !isMember && !isReplaced {
			peers = append(peers, peerLevel{Member: mesh.Member{Name: ServerName(s.ID), Status: mesh.Failed}, highest: feature.Current})
		}
	}
	slices.SortFunc(peers, func(a, b peerLevel) int { return cmp.Compare(a.Name, b.Name) })
	return peers
}

// fetchPeerLevels narrows the ranges of listPeerLevels by asking the chosen peers for their log format.
func (v *View) fetchPeerLevels(ctx context.Context, shouldAsk func(peerLevel) bool) []peerLevel {
	ctx, cancel := context.WithTimeout(ctx, v.PeerTimeout())
	defer cancel()
	peers := v.listPeerLevels()
	var wg sync.WaitGroup
	for i, p := range peers {
		if !p.Status.Up() || !shouldAsk(p) {
			continue
		}
		wg.Go(func() {
			status, err := api.Ask(ctx, v.Client(p.Member), api.OpLocalStatus, api.Brief())
			if err == nil && status.Server != nil {
				level := feature.Level(status.Server.Frames)
				peers[i].lowest, peers[i].highest = level, level
			}
		})
	}
	wg.Wait()
	return peers
}
