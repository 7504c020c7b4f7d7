package control

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
)

const (
	// copiesFile has the audit entries of other servers, in the data folder.
	copiesFile = "audit-copies.log"
	// auditKeepers is how many servers keep copies: the first ones by name that are up.
	auditKeepers = 3
	// copyTime is how long a change waits for its copies. A keeper that misses one fetches it when it is back.
	copyTime = 500 * time.Millisecond
)

// sendCopies gives an entry to the keepers before the change is answered.
func (c *records) sendCopies(e api.AuditEntry) {
	ctx, cancel := context.WithTimeout(context.Background(), copyTime)
	defer cancel()
	others, _ := c.cluster.Keepers(auditKeepers)
	cluster.Ask(ctx, c.cluster, others, func(context.Context) (api.None, error) { return api.None{}, nil },
		func(ctx context.Context, peer *api.Client) (api.None, error) {
			return api.Ask(ctx, peer, api.OpCopyAudit, e)
		})
}

func (c *records) keepCopy(_ context.Context, _ api.Request, e api.AuditEntry) (api.None, error) {
	text, err := json.Marshal(e)
	if err == nil {
		err = c.copies.Append(text)
	}
	return api.None{}, err
}

// copied returns the copies that a query wants. They have arrived in any order.
func (c *records) copied(q api.AuditQuery) (out []api.AuditEntry, err error) {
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

// lastEntries returns the newest entries, each once, the oldest first.
func lastEntries(all []api.AuditEntry, count int) []api.AuditEntry {
	slices.SortStableFunc(all, func(x, y api.AuditEntry) int { return cmp.Or(x.Time.Compare(y.Time), cmp.Compare(x.Node, y.Node)) })
	all = slices.CompactFunc(all, func(x, y api.AuditEntry) bool { return x.Time.Equal(y.Time) && entryKey(x) == entryKey(y) })
	return all[max(0, len(all)-count):]
}

// keepCopies has a keeper fetch the entries of each server that comes up, and of all when it becomes a keeper, until ctx ends.
func (c *records) keepCopies(ctx context.Context) {
	fetched := make(map[string]time.Time) // since when each server had been up at the time
	for again := (<-chan time.Time)(nil); ; {
		select {
		case <-c.membersChanged:
		case <-again:
		case <-ctx.Done():
			return
		}
		again = nil
		if _, self := c.cluster.Keepers(auditKeepers); !self {
			clear(fetched)
			continue
		}
		maps.DeleteFunc(fetched, func(name string, _ time.Time) bool { return !c.cluster.Members()[name].Status.Up() })
		for _, m := range c.cluster.Others() {
			if since, done := fetched[m.Name]; done && since.Equal(m.Since) {
				continue
			}
			if err := c.fetchCopies(ctx, m); err == nil || api.CodeOf(err) == api.CodeNotFound {
				fetched[m.Name] = m.Since
			} else {
				again = time.After(5 * time.Second) // gossip knows of a server before it answers
			}
		}
	}
}

func (c *records) fetchCopies(ctx context.Context, from mesh.Member) error {
	ctx, cancel := context.WithTimeout(ctx, pastTime)
	defer cancel()
	q := api.AuditQuery{Lines: api.MaxAuditEntries, Copies: true}
	theirs, err := api.Ask(ctx, c.cluster.Client(from), api.OpLocalAudit, q)
	if err != nil || len(theirs.Entries) == 0 {
		return err
	}
	q.Since = theirs.Entries[0].Time
	own, _ := c.localAudit(ctx, api.Request{}, q) // what cannot be read is copied again
	known := make(map[string]bool)
	for _, e := range own.Entries {
		known[entryKey(e)] = true
	}
	for _, e := range theirs.Entries {
		if !known[entryKey(e)] && !e.IsRefusal() && err == nil {
			_, err = c.keepCopy(ctx, api.Request{}, e)
		}
	}
	return err
}

// MembersChanged tells that a server has come or gone. It does not block.
func (c *Control) MembersChanged() {
	c.o.Insights.Events.MembersChanged()
	select {
	case c.records.membersChanged <- struct{}{}:
	default:
	}
}
