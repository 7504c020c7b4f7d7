package databases

import (
	"context"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/node/databases/replicas"
)

const (
	// absenceTimeout outlasts the restart of a node.
	absenceTimeout = 10 * time.Second
	// handOverTimeout leaves the workers most of the time that systemd allows for a stop.
	handOverTimeout = 20 * time.Second
)

// keepPrimaryReachable asks for a switchover in the cases that Patroni cannot see.
func (m *Manager) keepPrimaryReachable(ctx context.Context, set api.ReplicaSet, client *replicas.Client) {
	for _, node := range set.ListNodes() {
		isSelf := node == m.cluster.Node
		isAbsent := !m.isUp(node) && time.Since(m.cluster.Members()[node].Since) > absenceTimeout && m.cluster.Store.Status().Quorum &&
			time.Since(m.started) > absenceTimeout
		switch {
		case isAbsent || isSelf && m.isHanging.Load():
			m.switchOver(ctx, set, client, node, true)
		case isSelf && m.cluster.State().IsDrained(node):
			m.switchOver(ctx, set, client, node, false)
		}
	}
}

// HandOver moves the primary off this server before its node stops.
func (m *Manager) HandOver() {
	set := m.findReplicaSet()
	client, err := replicas.NewClient(set, m.cluster.Node)
	if err != nil || !set.Has(m.cluster.Node) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()
	hasMoved := m.switchOver(ctx, set, client, m.cluster.Node, true)
	runsElsewhere := func(other api.ReplicaMember) bool {
		return other.Node != m.cluster.Node && m.isUp(other.Node) && client.RunsPrimary(ctx, other)
	}
	// Patroni lets go of a standby without a pause in commits only once it has recorded that standby as synchronous.
	for hasMoved || slices.ContainsFunc(set.Members, runsElsewhere) {
		in, err := client.Inspect(ctx, set.Find(m.cluster.Node))
		if err != nil && !hasMoved || in.IsSynchronous || in.State == replicas.Copying || !sleep(ctx, time.Second/2) {
			return
		}
	}
}

// switchOver does nothing unless from has the primary. A drained server gets it only if that is urgent, and no other can.
func (m *Manager) switchOver(ctx context.Context, set api.ReplicaSet, client *replicas.Client, from string, isUrgent bool) (hasMoved bool) {
	if !client.RunsPrimary(ctx, set.Find(from)) {
		return false
	}
	candidates := slices.DeleteFunc(set.ListNodes(), m.cluster.State().IsDrained)
	if isUrgent {
		candidates = append(candidates, set.ListNodes()...)
	}
	for _, to := range candidates {
		if to == from || !m.isUp(to) {
			continue
		}
		standby, _ := client.Inspect(ctx, set.Find(to))
		if standby.IsSynchronous {
			err := client.SwitchOver(ctx, set.Find(from), set.Find(to))
			m.opts.Logger.Info("asked Patroni for a switchover", "node", from, "peer", to, "err", err)
			return err == nil
		}
	}
	return false
}
