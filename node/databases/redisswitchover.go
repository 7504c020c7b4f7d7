package databases

import (
	"context"
	"fmt"
	"slices"
	"time"

	"meshnode/node/databases/sentinel"
	"meshnode/node/portable/api"
	"meshnode/store/tick"
)

// handOver returns once this server has no primary of the Redis, or no other can take it.
func (m *redisMember) handOver(ctx context.Context) {
	for m.switchOver(ctx, true) {
		if !tick.Sleep(ctx, time.Second/2) {
			return
		}
	}
}

// switchOver moves a primary that works, but that clients are about to lose. It reports whether that is still to be done.
func (m *redisMember) switchOver(ctx context.Context, isStopping bool) (isPending bool) {
	members := m.listMemberFacts(m.database.Replicas)
	own := m.report.Load()
	for i := range members {
		members[i].hasLostFiles = members[i].isSelf && own.Problem == sentinel.LostFiles
	}
	mayBeDue := slices.ContainsFunc(members, func(f memberFacts) bool {
		reason, _ := f.findReason(isStopping)
		return reason != ""
	})
	if !mayBeDue && !own.IsOutdated {
		return false
	}
	m.moving.Lock()
	defer m.moving.Unlock()
	client, err := sentinel.NewClient(m.database.DatabaseResult, m.self)
	if err != nil {
		return false
	}
	defer client.Close()
	facts := sentinel.Facts{Views: client.AskSentinels(ctx)}
	primary, epoch := facts.FindPrimary()
	if !m.isInCharge(members, primary) {
		return false
	}
	m.addRoles(ctx, members, facts)
	change := decideSwitchover(members, isStopping)
	if change.to == "" {
		// A replica that has just caught up is a candidate once the Sentinels have asked it again, within 10 s.
		return primary == m.self && len(m.report.Load().Lags) > 0
	}
	if primary == m.self {
		m.restarts.add(m.database.Unit(), fmt.Sprint("epoch ", epoch))
	}
	err = client.HandOver(ctx, primary)
	m.opts.Logger.Info("asked Sentinel for a switchover", "app", m.database.App, "node", primary, "reason", change.reason, "err", err)
	return err != nil
}

// isInCharge picks one node, because a second could end the pause of writes too early.
func (m *redisMember) isInCharge(members []memberFacts, primary string) bool {
	if primary == m.self {
		return true
	}
	isAbsent := slices.ContainsFunc(members, func(f memberFacts) bool { return f.node == primary && f.isAbsent })
	first := slices.IndexFunc(members, func(f memberFacts) bool { return f.isUp })
	return isAbsent && members[first].isSelf
}

func (m *redisMember) addRoles(ctx context.Context, members []memberFacts, facts sentinel.Facts) {
	primary, _ := facts.FindPrimary()
	reports := m.opts.Gather(ctx, api.Brief())
	for i := range members {
		f := &members[i]
		f.isPrimary, f.isStandby = f.node == primary, facts.IsCandidate(f.node)
		f.hasProblem = reports[f.node].FindReplica(m.database.App).Problem != ""
		f.isOutdated = f.isSelf && m.findNextRestart(reports) == m.self
	}
}
