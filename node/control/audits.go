package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"meshnode/node/api/findings"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/control/audit"
)

type accessController struct {
	base
	audit *audit.Log
	// refused logs forbidden requests separately, so that they cannot push accepted changes out of the audit log.
	refused *audit.Log
	copies  *audit.Log // entries replicated from other servers
	copier  *cluster.Copier
}

func newAccessController(b base, dataPath func(name string) string) *accessController {
	return &accessController{base: b, audit: audit.New(dataPath(auditFile)), refused: audit.New(dataPath(refusedFile)),
		copies: audit.New(dataPath(auditCopiesFile)), copier: cluster.NewCopier(b.cluster)}
}

func (c *accessController) Close() error {
	return errors.Join(c.audit.Close(), c.refused.Close(), c.copies.Close())
}

func (c *accessController) recordAudit(e api.AuditEntry) {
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

// handleClusterAudit merges the audit logs of all servers that respond within pastTime, the timeout for log queries.
func (c *accessController) handleClusterAudit(ctx context.Context, r api.Request, q api.AuditQuery) (api.Audit, error) {
	ctx, cancel := context.WithTimeout(ctx, pastTime)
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

func (c *accessController) handleLocalAudit(_ context.Context, _ api.Request, q api.AuditQuery) (api.Audit, error) {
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
func readNewestEntries(src *audit.Log, q api.AuditQuery) (out []api.AuditEntry, err error) {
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

// auditWarnings warns while the audit log cannot be written. It first has Mend append a "gap" entry that counts the lost changes.
func (c *accessController) auditWarnings() []api.Warning {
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
