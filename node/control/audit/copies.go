package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
)

const (
	auditCopiesFile = "audit-copies.log"
	// auditCopyTimeout limits how long a change waits for replication. A replica fetches missed entries when it returns.
	auditCopyTimeout = 500 * time.Millisecond
)

// replicateEntry sends e to the replicas. It runs before the client gets the response to its change.
func (c *Trail) replicateEntry(e api.AuditEntry) {
	ctx, cancel := context.WithTimeout(context.Background(), auditCopyTimeout)
	defer cancel()
	cluster.SendToLogReplicas(ctx, c.cluster, api.OpCopyAudit, e)
}

func (c *Trail) handleAuditCopy(_ context.Context, _ api.Request, e api.AuditEntry) (api.None, error) {
	text, err := json.Marshal(e)
	if err == nil {
		err = c.copies.Append(text)
	}
	return api.None{}, err
}

// readCopies returns the copies that match q. It scans the whole file, because copies arrive out of order.
func (c *Trail) readCopies(q api.AuditQuery) (out []api.AuditEntry, err error) {
	err = c.copies.Newest(func(line []byte) bool {
		var e api.AuditEntry
		if json.Unmarshal(line, &e) == nil && !e.Time.Before(q.Since) {
			out = append(out, e)
		}
		if len(out) > 2*api.MaxAuditEntries {
			out = lastEntries(out, q.Lines)
		}
		return true
	})
	return out, err
}

func entryKey(e api.AuditEntry) string { return fmt.Sprint(e.Time.UnixNano(), e.Node, e.Route, e.App) }

func lastEntries(all []api.AuditEntry, count int) []api.AuditEntry {
	slices.SortStableFunc(all, func(x, y api.AuditEntry) int { return cmp.Or(x.Time.Compare(y.Time), cmp.Compare(x.Node, y.Node)) })
	all = slices.CompactFunc(all, func(x, y api.AuditEntry) bool { return x.Time.Equal(y.Time) && entryKey(x) == entryKey(y) })
	return all[max(0, len(all)-count):]
}

// SyncCopies runs until ctx ends. While this node is a replica, it fetches each peer's entries once, and again after the peer rejoins.
func (c *Trail) SyncCopies(ctx context.Context) {
	var turn sync.Mutex // two fetches at a time would both store an entry that both peers have
	fetchOnce := func(ctx context.Context, peer *api.Client, fetches uint64) (uint64, error) {
		if fetches > 0 {
			return fetches, nil
		}
		turn.Lock()
		defer turn.Unlock()
		return 1, c.FetchCopies(ctx, peer)
	}
	c.copier.Run(ctx, func(ctx context.Context) bool {
		var peers []mesh.Member
		_, isReplica := c.cluster.PickLogReplicas()
		if isReplica {
			peers = c.cluster.LivePeers()
		}
		return c.copier.CopyWith(ctx, peers, fetchOnce)
	})
}

// FetchCopies stores a peer's entries that are missing here, except rejected requests. queryTimeout is the timeout for log queries.
func (c *Trail) FetchCopies(ctx context.Context, peer *api.Client) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	q := api.AuditQuery{Lines: api.MaxAuditEntries, Copies: true}
	remote, err := api.Ask(ctx, peer, api.OpLocalAudit, q)
	if err != nil || len(remote.Entries) == 0 {
		return err
	}
	q.Since = remote.Entries[0].Time
	own, _ := c.handleLocalAudit(ctx, api.Request{}, q) // unreadable entries are copied again
	known := make(map[string]bool)
	for _, e := range own.Entries {
		known[entryKey(e)] = true
	}
	for _, e := range remote.Entries {
		if !known[entryKey(e)] && !e.IsRefusal() && err == nil {
			_, err = c.handleAuditCopy(ctx, api.Request{}, e)
		}
	}
	return err
}

// MembersChanged has the copies checked. It does not block.
func (c *Trail) MembersChanged() { c.copier.Wake() }
