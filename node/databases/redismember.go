package databases

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/databases/engine"
	"meshnode/node/databases/sentinel"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const redisInterval = time.Second

// redisMember watches this server's member of one replicated Redis.
type redisMember struct {
	*replicator
	database record // as it was when the set was made, or found
	report   atomic.Pointer[api.LocalReplica]
	moving   sync.Mutex // held during a handover

	// Only check uses the fields below.
	role      redisRole
	since     time.Time // when role has last changed
	readerPID int       // the process that has the read-only login
}

// redisRole is what must stay the same while a decision waits.
type redisRole struct {
	primary              string
	isSettled, isPrimary bool
	pid                  int
}

// watchRedis runs a redisMember for each set that has this server, until ctx ends.
func (m *replicator) watchRedis(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	stops := make(map[string]context.CancelFunc) // by the name of the set
	var index uint64
	for pause := time.Duration(0); tick.Sleep(ctx, pause); {
		state := m.config.State()
		pause = tick.Until(redisInterval)
		if !state.HasDatabases() {
			pause = tick.Until(checkInterval)
		}
		if state.Index == index {
			continue
		}
		index = state.Index
		wanted := m.listOwnRedis()
		for name, stop := range stops {
			if !slices.ContainsFunc(wanted, func(r record) bool { return r.Replicas.Name == name }) {
				stop()
				delete(stops, name)
			}
		}
		for _, r := range wanted {
			if stops[r.Replicas.Name] == nil {
				stops[r.Replicas.Name] = m.startRedisMember(ctx, &wg, r)
			}
		}
	}
}

func (m *replicator) listOwnRedis() []record {
	return slices.DeleteFunc(m.listReplicatedRedis(), func(r record) bool { return !r.Replicas.Has(m.self) })
}

func (m *records) listReplicatedRedis() []record {
	return slices.DeleteFunc(m.listRecordsOf(spec.Redis), func(r record) bool { return !m.hasSentinels(r) })
}

func (m *replicator) startRedisMember(ctx context.Context, wg *sync.WaitGroup, r record) context.CancelFunc {
	ctx, stop := context.WithCancel(ctx)
	member := &redisMember{replicator: m, database: r}
	member.report.Store(&api.LocalReplica{Problem: "the first check is running"})
	m.redisMembers.Store(r.App, member)
	wg.Go(func() {
		defer m.redisMembers.CompareAndDelete(r.App, member)
		member.run(ctx)
	})
	return stop
}

func (m *replicator) listRedisMembers() (members []*redisMember) {
	for _, member := range m.redisMembers.Range {
		members = append(members, member.(*redisMember))
	}
	return members
}

func (m *redisMember) run(ctx context.Context) {
	client, err := sentinel.NewClient(m.database.DatabaseResult, m.self)
	if err != nil {
		m.report.Store(&api.LocalReplica{Problem: err.Error()})
		return
	}
	defer client.Close()
	for pause := time.Duration(0); tick.Sleep(ctx, pause); pause = tick.Until(redisInterval) {
		m.check(ctx, client)
		m.switchOver(ctx, false)
	}
}

func (m *redisMember) check(ctx context.Context, client *sentinel.Client) {
	facts, err := client.Observe(ctx)
	report := sentinel.Report(facts, err == nil)
	report.IsOutdated = engine.IsReplaced(ctx, facts.Own.PID)
	primary, _ := facts.FindPrimary()
	role := redisRole{primary: primary, isSettled: facts.IsSettled(), isPrimary: facts.Own.IsPrimary, pid: facts.Own.PID}
	if role != m.role {
		m.role, m.since = role, time.Now()
	}
	if err == nil {
		m.act(ctx, client, facts, &report)
	}
	before := m.report.Swap(&report)
	if before.Problem != report.Problem || before.IsSynchronous != report.IsSynchronous || len(before.Blocked) != len(report.Blocked) {
		m.opts.OnChange()
	}
	if role.isSettled {
		m.followRecord(ctx, facts)
	}
	if role.isSettled && !role.isPrimary {
		_ = client.CopySettings(ctx, primary) // the next check repeats it
	}
	if report.IsOutdated && before.IsOutdated {
		m.restartUpdated(ctx, facts)
	}
}

// act adds a failure to the report.
func (m *redisMember) act(ctx context.Context, client *sentinel.Client, facts sentinel.Facts, report *api.LocalReplica) {
	action := sentinel.Decide(facts, time.Since(m.since), m.config.State().IsDrained(m.self))
	if action == sentinel.Wait {
		return
	}
	err := client.Apply(ctx, action, m.role.primary)
	if err != nil {
		report.Problem = summarize(err)
		return
	}
	m.opts.Logger.Info("changed a member of Redis", "app", m.database.App, "what", action, "node", m.role.primary)
}

// followRecord records a new primary, and gives each member the read-only login, which Redis does not replicate. What fails is repeated.
func (m *redisMember) followRecord(ctx context.Context, facts sentinel.Facts) {
	ctx, cancel := context.WithTimeout(ctx, redisInterval)
	defer cancel()
	r, err := m.findRecord(m.database.DatabaseID)
	if err != nil {
		return
	}
	if r.HasReader && m.readerPID != facts.Own.PID && m.open(r).AdmitReader(ctx) == nil {
		m.readerPID = facts.Own.PID
	}
	_, epoch := facts.FindPrimary()
	if facts.Own.IsPrimary && (r.Node != m.self || r.Replicas.Timeline < epoch) {
		m.recordPrimary(ctx, r, epoch)
	}
}

func (m *redisMember) recordPrimary(ctx context.Context, r record, epoch int) {
	former := m.self
	_, err := m.updateRecord(ctx, r, func(current *record) error {
		set := &current.Replicas
		if set.Name != m.database.Replicas.Name || !set.Has(m.self) || set.Timeline > epoch {
			return movedError(*current)
		}
		former = current.Node
		current.Node, set.Primary, set.Timeline = m.self, m.self, epoch
		return nil
	})
	if err == nil && former != m.self {
		m.recordFailover(r.App, former)
	}
}

// restartUpdated restarts one standby at a time, and only while all members are well. A primary hands over first.
func (m *redisMember) restartUpdated(ctx context.Context, facts sentinel.Facts) {
	reports := m.opts.Gather(ctx, api.Brief())
	if m.findNextRestart(reports) != m.self || facts.Own.IsPrimary {
		return
	}
	err := engine.Stop(ctx, facts.Own.PID)
	sentinelPID := facts.Views[m.self].PID
	if err == nil && engine.IsReplaced(ctx, sentinelPID) {
		err = engine.Stop(ctx, sentinelPID)
	}
	m.recordRestart(ctx, m.database.App, err)
}

// findNextRestart returns the member whose turn it is to restart after an update, or "". The primary comes last.
func (m *redisMember) findNextRestart(reports map[string]api.LocalStatus) string {
	state := m.describeSet(m.database.Replicas, m.database.App, reports)
	if !state.Survives {
		return ""
	}
	isOutdated := func(node string) bool { return reports[node].FindReplica(m.database.App).IsOutdated }
	for _, member := range state.Members {
		if member.Node != state.Primary && isOutdated(member.Node) {
			return member.Node
		}
	}
	if isOutdated(state.Primary) {
		return state.Primary
	}
	return ""
}

func (m *replicator) recordFailover(name, former string) {
	m.opts.Record(api.Event{Kind: "service", Code: api.EventFailover, Severity: api.SeverityWarning,
		Text: fmt.Sprintf("the primary of %s has changed from %s to %s", name, former, m.self)})
}
