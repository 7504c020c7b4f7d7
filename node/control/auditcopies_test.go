package control

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/control/audit"
	"meshnode/node/portable/api"
)

func TestCopierFetchesEachEntryOnce(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	theirs := []api.AuditEntry{{Time: at, Node: "h1", App: "a"}, {Time: at.Add(time.Second), Node: "h3", App: "b"}}
	view := withPeer(t, api.OpLocalAudit.Handle(func(_ context.Context, _ api.Request, q api.AuditQuery) (api.Audit, error) {
		if !q.Copies {
			return api.Audit{Entries: theirs[:1]}, nil
		}
		return api.Audit{Entries: theirs}, nil
	}))
	dir := t.TempDir()
	c := audit.NewTrail(view, hclog.NewNullLogger(), func(name string) string { return filepath.Join(dir, name) })
	defer c.Close()
	for range 2 {
		must(t, c.FetchCopies(t.Context(), view.Client(view.Members()["h1"])))
	}
	stored, err := os.ReadFile(filepath.Join(dir, "audit-copies.log"))
	must(t, err)
	var got []api.AuditEntry
	for line := range bytes.Lines(stored) {
		got = append(got, api.AuditEntry{})
		must(t, json.Unmarshal(line, &got[len(got)-1]))
	}
	equal(t, "copies", got, theirs)
}
