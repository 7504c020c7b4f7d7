package leader

import (
	"context"
	"sync"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store"
)

// failoverDelay is how long after a server's last renewal its workers may move. By then the lease has expired and they were killed.
const failoverDelay = 7 * time.Second

// RenewLease extends a server's lease to run singleton apps (total: 1), and returns the configuration index that it is valid for.
func (l *Leader) RenewLease(node string) (uint64, error) {
	return l.leases.renewLease(node, l.cluster.Store)
}

func (l *Leader) handleRenewLease(_ context.Context, _ api.Request, req api.LeaseRequest) (api.Applied, error) {
	index, err := l.RenewLease(req.Node)
	if err != nil {
		return api.Applied{}, api.Errorf(api.CodeNotLeader, "", "%s", err)
	}
	return api.Applied{Index: index}, nil
}

type leaseTable struct {
	mu          sync.Mutex
	isLeader    bool
	leaderSince time.Time            // the previous leader may have granted leases until then
	renewedAt   map[string]time.Time // by server name
	revoked     map[string]bool      // servers that get no lease while their workers are being moved
}

func (lt *leaseTable) setLeader(isLeader bool) {
	lt.mu.Lock()
	defer lt.mu.Unlock()
	lt.isLeader, lt.leaderSince, lt.renewedAt, lt.revoked = isLeader, time.Now(), make(map[string]time.Time), make(map[string]bool)
}

// renewLease extends a server's lease if a majority confirms that this node is still the leader.
func (lt *leaseTable) renewLease(node string, s *store.Store) (uint64, error) {
	lt.mu.Lock()
	if !lt.isLeader || lt.revoked[node] {
		lt.mu.Unlock()
		return 0, store.ErrNoLeader
	}
	lt.renewedAt[node] = time.Now() // set before the leadership check, so that a concurrent revokeIfExpired sees it
	lt.mu.Unlock()
	return s.Verify()
}

// revokeIfExpired reports whether a server's lease has expired, so that its workers may move. If so, renewals fail until finishMove.
func (lt *leaseTable) revokeIfExpired(node string) bool {
	lt.mu.Lock()
	defer lt.mu.Unlock()
	last := lt.leaderSince
	if t := lt.renewedAt[node]; t.After(last) {
		last = t
	}
	if !lt.isLeader || time.Since(last) <= failoverDelay {
		return false
	}
	lt.revoked[node] = true
	return true
}

// finishMove allows renewals again, and gives the servers in placed a full lease period to request their first lease.
func (lt *leaseTable) finishMove(placed map[string]int) {
	lt.mu.Lock()
	defer lt.mu.Unlock()
	clear(lt.revoked)
	for node := range placed {
		lt.renewedAt[node] = time.Now()
	}
}
