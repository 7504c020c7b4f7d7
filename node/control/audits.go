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

// records are who may come from elsewhere, and what is kept of changes.
type records struct {
	base
	audit *audit.Log
	// refused has the changes that callers may not make: they must not displace the accepted changes.
	refused        *audit.Log
	copies         *audit.Log // of the other servers' entries
	membersChanged chan struct{}
}

func newRecords(b base, folder func(name string) string) *records {
	return &records{base: b, audit: audit.New(folder(auditFile)), refused: audit.New(folder(refusedFile)),
		copies: audit.New(folder(copiesFile)), membersChanged: make(chan struct{}, 1)}
}

// Close closes the files.
func (c *records) Close() error {
	return errors.Join(c.audit.Close(), c.refused.Close(), c.copies.Close())
}

// record keeps an entry of the audit log.
func (c *records) record(e api.AuditEntry) {
	e.Node = c.cluster.Node
	text, err := json.Marshal(e)
	if err == nil {
		kept := c.audit
		if e.IsRefusal() {
			kept = c.refused
		}
		err = kept.Append(text)
	}
	if err != nil {
		c.log.Error("a change is not in the audit log", "what", e.What, "app", e.App, "err", err)
	}
	if !e.IsRefusal() {
		c.sendCopies(e)
	}
}

// audited returns what all nodes have kept.
func (c *records) audited(ctx context.Context, r api.Request, q api.AuditQuery) (api.Audit, error) {
	ctx, cancel := context.WithTimeout(ctx, pastTime)
	defer cancel()
	var out api.Audit
	q.Copies = true
	for _, a := range cluster.Ask(ctx, c.cluster, c.cluster.Stayed(),
		func(ctx context.Context) (api.Audit, error) { return c.localAudit(ctx, r, q) },
		func(ctx context.Context, peer *api.Client) (api.Audit, error) {
			return api.Ask(ctx, peer, api.OpLocalAudit, q)
		}) {
		out.Entries = append(out.Entries, a.Value.Entries...)
		switch {
		case api.CodeOf(a.Err) == api.CodeNotFound:
			out.Missing = append(out.Missing, api.Missing{Node: a.Node, Why: "it runs an older version"})
		case a.Err != nil:
			out.Missing = append(out.Missing, api.Missing{Node: a.Node, Why: a.Err.Error()})
		}
	}
	out.Entries = lastEntries(out.Entries, q.Lines)
	return out, nil
}

// localAudit returns what this node has kept. A line that cannot be read, because a crash has cut it short, is passed over.
func (c *records) localAudit(_ context.Context, _ api.Request, q api.AuditQuery) (api.Audit, error) {
	made, err := newest(c.audit, q)
	refused, rerr := newest(c.refused, q)
	all := append(made, refused...)
	if q.Copies {
		copies, failed := c.copied(q)
		all, err = append(all, copies...), errors.Join(err, failed)
	}
	return api.Audit{Entries: lastEntries(all, q.Lines)}, errors.Join(err, rerr)
}

// newest are the entries of a log that a query wants, the oldest first.
func newest(from *audit.Log, q api.AuditQuery) (out []api.AuditEntry, err error) {
	err = from.Newest(func(line []byte) bool {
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

// warnings says that changes are made of which nothing is kept. Once there is room again, the log itself says what it lacks.
func (c *records) warnings() []api.Warning {
	count, reason := c.audit.Failed()
	if reason == nil {
		return nil
	}
	gap, err := json.Marshal(api.AuditEntry{Time: time.Now().UTC(), Node: c.cluster.Node, Caller: api.Caller{UID: -1}, What: "gap", Outcome: api.CodeUnavailable,
		Message: fmt.Sprintf("changes before this are missing (%d since the node's start): %v", count, reason)})
	if err == nil {
		c.audit.Mend(gap)
	}
	if _, reason = c.audit.Failed(); reason == nil {
		return nil
	}
	return []api.Warning{findings.AuditGap.New(findings.Subject(c.cluster.Node), count, reason)}
}
