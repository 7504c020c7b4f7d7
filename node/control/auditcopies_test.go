package control

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/api"
)

func TestKeeperFetchesEachEntryOnce(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	theirs := []api.AuditEntry{{Time: at, Node: "h1", App: "a"}, {Time: at.Add(time.Second), Node: "h3", App: "b"}}
	b := withPeer(t, api.OpLocalAudit.Handle(func(_ context.Context, _ api.Request, q api.AuditQuery) (api.Audit, error) {
		if !q.Copies {
			return api.Audit{Entries: theirs[:1]}, nil
		}
		return api.Audit{Entries: theirs}, nil
	}))
	b.log = hclog.NewNullLogger()
	dir := t.TempDir()
	c := newAccessController(b, func(name string) string { return filepath.Join(dir, name) })
	defer c.Close()
	for range 2 {
		must(t, c.fetchCopies(t.Context(), b.cluster.Client(b.cluster.Members()["h1"])))
	}
	got, err := c.readCopies(api.AuditQuery{})
	must(t, err)
	equal(t, "copies, the newest first", got, []api.AuditEntry{theirs[1], theirs[0]})
}
