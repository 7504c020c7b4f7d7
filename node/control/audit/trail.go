package audit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

// Files in the data folder, for accepted changes and for changes that the caller's role forbids.
const (
	auditFile   = "audit.log"
	refusedFile = "refused.log"
)

// queryTimeout is how long a server may take to send its entries.
const queryTimeout = 5 * time.Second

// Trail is a node's part of the cluster's audit log.
type Trail struct {
	cluster *cluster.View
	log     hclog.Logger
	audit   *Log
	// refused logs forbidden requests separately, so that they cannot push accepted changes out of the audit log.
	refused *Log
	copies  *Log // entries replicated from other servers
	copier  *cluster.Copier
}

// NewTrail returns a Trail with its files in the data folder. It needs Close.
func NewTrail(view *cluster.View, log hclog.Logger, dataPath func(name string) string) *Trail {
	return &Trail{cluster: view, log: log, audit: New(dataPath(auditFile)), refused: New(dataPath(refusedFile)),
		copies: New(dataPath(auditCopiesFile)), copier: cluster.NewCopier(view)}
}

// Route returns the API route for operators.
func (c *Trail) Route() api.Route { return api.OpAudit.Handle(c.handleClusterAudit) }

// PeerRoutes returns the API routes for peers.
func (c *Trail) PeerRoutes() []api.Route {
	return []api.Route{api.OpLocalAudit.Handle(c.handleLocalAudit), api.OpCopyAudit.Handle(c.handleAuditCopy)}
}

// CountLost returns the number of changes that could not be written.
func (c *Trail) CountLost() uint64 {
	lost, _ := c.audit.Failed()
	return lost
}

// Close closes the files.
func (c *Trail) Close() error {
	return errors.Join(c.audit.Close(), c.refused.Close(), c.copies.Close())
}

// Record appends an entry, and copies an accepted change to other servers.
func (c *Trail) Record(e api.AuditEntry) {
	e.Node = c.cluster.Node
	text, err := json.Marshal(e)
	if err == nil {
		dst := c.audit
		if e.IsRefusal() {
			dst = c.refused
		}
		err = dst.Append(text)
	}
	if err != nil {
		c.log.Error("a change is not in the audit log", "what", e.What, "app", e.App, "err", err)
	}
	if !e.IsRefusal() {
		c.replicateEntry(e)
	}
}

// handleClusterAudit merges the audit logs of all servers that respond in time.
func (c *Trail) handleClusterAudit(ctx context.Context, r api.Request, q api.AuditQuery) (api.Audit, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var out api.Audit
	q.Copies = true
	for _, a := range cluster.FanOut(ctx, c.cluster, c.cluster.ExpectedPeers(),
		func(ctx context.Context) (api.Audit, error) { return c.handleLocalAudit(ctx, r, q) },
		func(ctx context.Context, peer *api.Client) (api.Audit, error) {
			return api.Ask(ctx, peer, api.OpLocalAudit, q)
		}) {
		out.Entries = append(out.Entries, a.Value.Entries...)
		if a.Err != nil {
			out.Missing = append(out.Missing, api.Missing{Node: a.Node, Why: a.Err.Error()})
		}
	}
	out.Entries = lastEntries(out.Entries, q.Lines)
	return out, nil
}

func (c *Trail) handleLocalAudit(_ context.Context, _ api.Request, q api.AuditQuery) (api.Audit, error) {
	accepted, err := readNewestEntries(c.audit, q)
	refused, rerr := readNewestEntries(c.refused, q)
	all := append(accepted, refused...)
	if q.Copies {
		copies, copyErr := c.readCopies(q)
		all, err = append(all, copies...), errors.Join(err, copyErr)
	}
	return api.Audit{Entries: lastEntries(all, q.Lines)}, errors.Join(err, rerr)
}

// readNewestEntries returns the entries that match q, oldest first. It skips invalid lines, such as a line truncated by a crash.
func readNewestEntries(src *Log, q api.AuditQuery) (out []api.AuditEntry, err error) {
	err = src.Newest(func(line []byte) bool {
		var e api.AuditEntry
		if json.Unmarshal(line, &e) != nil {
			return true
		}
		if e.Time.Before(q.Since) {
			return false
		}
		out = append(out, e)
		return len(out) < q.Lines
	})
	slices.Reverse(out)
	return out, err
}

// Warnings warns while the audit log cannot be written. It first has Mend append a "gap" entry that counts the lost changes.
func (c *Trail) Warnings() []api.Warning {
	count, writeErr := c.audit.Failed()
	if writeErr == nil {
		return nil
	}
	gap, err := json.Marshal(api.AuditEntry{Time: time.Now().UTC(), Node: c.cluster.Node, Caller: api.Caller{UID: -1}, What: "gap",
		Outcome: api.CodeUnavailable,
		Message: fmt.Sprintf("changes before this are missing (%d since the node's start): %v", count, writeErr)})
	if err == nil {
		c.audit.Mend(gap)
	}
	if _, writeErr = c.audit.Failed(); writeErr == nil {
		return nil
	}
	return []api.Warning{findings.AuditGap.New(findings.Subject(c.cluster.Node), count, writeErr)}
}
