package databases

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/store/tick"
)

const (
	// absenceTimeout outlasts the restart of a node.
	absenceTimeout = 10 * time.Second
	// handOverTimeout leaves the workers most of the time that systemd allows for a stop.
	handOverTimeout = 20 * time.Second
)

// memberFacts is what decides about one member of a replica set.
type memberFacts struct {
	node                 string
	isSelf, isUp         bool
	isAbsent             bool // for longer than a restart takes, in the view of a majority
	isHanging, isDrained bool
	isFull, hasProblem   bool // its disk; anything that its node reports
	hasLostFiles         bool
	isOutdated           bool // its program was updated, and its standbys have restarted
	isPrimary, isStandby bool // as Patroni or the Sentinels say; a standby may be promoted
}

// switchover is a change of the primary. The zero value is none.
type switchover struct{ from, to, reason string }

// findReason says why a member must give the primary up, or returns "".
func (f memberFacts) findReason(isStopping bool) (reason string, isUrgent bool) {
	switch {
	case f.isAbsent:
		return "its node is down", true
	case f.isSelf && f.isHanging:
		return "it does not answer", true
	case f.isSelf && isStopping:
		return "its node stops", true
	case f.hasLostFiles:
		return "its files are gone", false
	case f.isSelf && f.isFull:
		return "its disk is full", false
	case f.isSelf && f.isDrained:
		return "its server is drained", false
	case f.isSelf && f.isOutdated:
		return "its program was updated", false
	}
	return "", false
}

// decideSwitchover covers the cases that Patroni and Sentinel cannot see. A server that is drained or has a problem gets the primary
// only if that is urgent, and no other can.
func decideSwitchover(members []memberFacts, isStopping bool) switchover {
	for _, from := range members {
		reason, isUrgent := from.findReason(isStopping)
		if reason == "" || !from.isPrimary {
			continue
		}
		for _, mayBeUnfit := range []bool{false, isUrgent} {
			for _, to := range members {
				isNoWorse := to.isFull && from.isFull && from.isDrained
				isFit := !to.isDrained && (!to.hasProblem || isNoWorse)
				canTakeOver := to.node != from.node && to.isUp && to.isStandby
				if canTakeOver && (isFit || mayBeUnfit) {
					return switchover{from.node, to.node, reason}
				}
			}
		}
	}
	return switchover{}
}

func (m *replicator) keepPrimaryReachable(ctx context.Context, set api.ReplicaSet, client *replicas.Client) {
	m.switchOver(ctx, set, client, false)
}

// handOver moves all primaries off this server at once.
func (m *replicator) handOver() {
	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, member := range m.listRedisMembers() {
		wg.Go(func() { member.handOver(ctx) })
	}
	m.handOverPostgres(ctx)
}

func (m *replicator) handOverPostgres(ctx context.Context) {
	set := m.findReplicaSet()
	client, err := replicas.NewClient(set, m.self)
	if err != nil || !set.Has(m.self) {
		return
	}
	hasMoved := m.switchOver(ctx, set, client, true)
	runsElsewhere := func(other api.ReplicaMember) bool {
		return other.Node != m.self && m.servers.isUp(other.Node) && client.RunsPrimary(ctx, other)
	}
	// Patroni lets go of a standby without a pause in commits only once it has recorded that standby as synchronous.
	for hasMoved || slices.ContainsFunc(set.Members, runsElsewhere) {
		in, err := client.Inspect(ctx, set.Find(m.self))
		if err != nil && !hasMoved {
			return
		}
		if in.IsSynchronous || in.State == replicas.Copying || !tick.Sleep(ctx, time.Second/2) {
			return
		}
	}
}

// switchOver asks the members' Patronis only if one of them may have to give the primary up.
func (m *replicator) switchOver(ctx context.Context, set api.ReplicaSet, client *replicas.Client, isStopping bool) (hasMoved bool) {
	members := m.listMemberFacts(set)
	mayBeDue := false
	for i, f := range members {
		members[i].isHanging = f.isSelf && (m.isHanging.Load() || m.cannotCommit.Load())
		members[i].isFull = f.isSelf && isDiskFull()
		reason, _ := members[i].findReason(isStopping)
		members[i].isPrimary = reason != "" && client.RunsPrimary(ctx, set.Find(f.node))
		mayBeDue = mayBeDue || members[i].isPrimary
	}
	if !mayBeDue {
		return false
	}
	reports := m.opts.Gather(ctx, api.Brief())
	for i, f := range members {
		if f.isUp && !f.isPrimary {
			in, _ := client.Inspect(ctx, set.Find(f.node))
			members[i].isStandby = in.IsSynchronous
			report := cmp.Or(reports[f.node].Replica, &api.LocalReplica{})
			members[i].hasProblem = report.Problem != ""
			members[i].isFull = report.IsFull
		}
	}
	change := decideSwitchover(members, isStopping)
	if change.to == "" {
		return false
	}
	if change.from == m.self && m.canWrite() {
		m.restarts.add(postgresInstance().Unit(), fmt.Sprint("timeline ", set.Timeline))
	}
	err := client.SwitchOver(ctx, set.Find(change.from), set.Find(change.to))
	m.opts.Logger.Info("asked Patroni for a switchover", "node", change.from, "peer", change.to, "reason", change.reason, "err", err)
	return err == nil
}

// canWrite reports whether this server's PostgreSQL answers, commits, and has room.
func (m *replicator) canWrite() bool {
	return !m.isHanging.Load() && !m.cannotCommit.Load() && !isDiskFull()
}

func (m *replicator) listMemberFacts(set api.ReplicaSet) (members []memberFacts) {
	for _, node := range set.ListNodes() {
		f := memberFacts{node: node, isSelf: node == m.self, isUp: m.servers.isUp(node), isDrained: m.config.State().IsDrained(node)}
		f.isAbsent = !f.isUp && time.Since(m.cluster.Members()[node].Since) > absenceTimeout && m.cluster.Store.Status().Quorum &&
			time.Since(m.started) > absenceTimeout
		members = append(members, f)
	}
	return members
}
