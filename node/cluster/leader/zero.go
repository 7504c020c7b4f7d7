package leader

import (
	"context"
	"maps"
	"sync"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store"
	"meshnode/store/spec"
)

// zeroFailover leaves a server that is cut off some time to replace its worker after the lease has ended.
const zeroFailover = api.ZeroLease + 7*time.Second

// zeroTable records which server has each app's instance number 0. The next leader learns it again from the servers' requests.
type zeroTable struct {
	since      time.Time // when this server became the leader
	firstIndex uint64    // no earlier leader knew the apps that were created after this index

	mu      sync.Mutex // guards the maps
	holders map[string]zeroHolder
	heard   map[string]bool // the servers that have told this leader what they hold
}

type zeroHolder struct {
	node      string
	renewedAt time.Time
}

func newZeroTable(now time.Time, index uint64) *zeroTable {
	return &zeroTable{since: now, firstIndex: index, holders: make(map[string]zeroHolder), heard: make(map[string]bool)}
}

func (l *Leader) keepZeroTable(ctx context.Context, s *store.Store) {
	l.zero.Store(newZeroTable(time.Now(), s.State().Index))
	<-ctx.Done()
	l.zero.Store(nil)
}

// GrantZero returns the apps whose instance number 0 the server may use for api.ZeroLease.
func (l *Leader) GrantZero(request api.ZeroRequest) ([]string, error) {
	table := l.zero.Load()
	_, err := l.cluster.Store.Verify()
	if err != nil || table == nil {
		return nil, api.Errorf(api.CodeNotLeader, "", "%s", store.ErrNoLeader)
	}
	return table.grantClaims(request, l.cluster.State(), len(l.cluster.Store.Servers()), time.Now()), nil
}

func (l *Leader) handleClaimZero(_ context.Context, _ api.Request, request api.ZeroRequest) ([]string, error) {
	return l.GrantZero(request)
}

func (t *zeroTable) grantClaims(request api.ZeroRequest, c *spec.Cluster, servers int, now time.Time) (granted []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	knowsAllHolders := now.Sub(t.since) > zeroFailover
	if !knowsAllHolders {
		t.heard[request.Node] = true
		knowsAllHolders = len(t.heard) >= servers
	}
	maps.DeleteFunc(t.holders, func(app string, holder zeroHolder) bool {
		_, isWanted := request.Apps[app]
		return (holder.node == request.Node && !isWanted) || now.Sub(holder.renewedAt) > zeroFailover
	})
	for app, hasZero := range request.Apps {
		holder, isHeld := t.holders[app]
		if holder.node == request.Node ||
			(!isHeld &&
				(hasZero || knowsAllHolders || c.Apps.Get(app).Created > t.firstIndex)) {
			t.holders[app] = zeroHolder{request.Node, now}
			granted = append(granted, app)
		}
	}
	return granted
}
