package audit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
)

// recordsIn are those of a node h1 with its audit log in a folder.
func recordsIn(t *testing.T, dir string) *Trail {
	t.Helper()
	c := NewTrail(&cluster.View{Node: "h1"}, hclog.NewNullLogger(), func(name string) string {
		return filepath.Join(dir, name)
	})
	t.Cleanup(func() { c.Close() })
	return c
}

func TestAuditIsKeptAndRead(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	c := recordsIn(t, dir)
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	c.Record(api.AuditEntry{Time: at, What: "lost"})
	if w := c.Warnings(); len(w) != 1 || !strings.Contains(w[0].What, "1 since its start") {
		t.Errorf("nothing could be written: %+v", w)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for i, what := range []string{"start", "scale", "stop"} {
		outcome := api.OutcomeOK
		if what == "scale" { // which is in the other file
			outcome = api.CodeForbidden
		}
		c.Record(api.AuditEntry{Time: at.Add(time.Duration(i) * time.Hour), What: what, Outcome: outcome,
			Caller: api.Caller{Via: api.ViaSocket, UID: 0}})
	}
	if w := c.Warnings(); w != nil {
		t.Errorf("all is well: %+v", w)
	}
	for _, x := range []struct {
		q    api.AuditQuery
		want string
	}{
		{api.AuditQuery{Lines: 9}, "start scale stop"}, {api.AuditQuery{Lines: 2}, "scale stop"}, {api.AuditQuery{Lines: 9, Since: at.Add(time.Hour)}, "scale stop"},
		{api.AuditQuery{Lines: 9, Since: at.Add(9 * time.Hour)}, ""},
	} {
		a, err := c.handleLocalAudit(t.Context(), api.Request{}, x.q)
		var got []string
		for _, e := range a.Entries {
			got = append(got, e.What)
			if e.Node != "h1" || e.Caller.UID != 0 {
				t.Errorf("%+v", e)
			}
		}
		if err != nil || strings.Join(got, " ") != x.want {
			t.Errorf("%+v: %q, %v; want %s", x.q, got, err, x.want)
		}
	}
}

// When there is room again, nothing is warned of any more, and the log says that it has a gap.
func TestAuditWarningEndsWithItsCause(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	c := recordsIn(t, dir)
	c.Record(api.AuditEntry{What: "lost"})
	for range 3 {
		if w := c.Warnings(); len(w) != 1 || !strings.Contains(w[0].What, "1 since its start") {
			t.Errorf("nothing could be written: %+v", w)
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if w := c.Warnings(); w != nil {
		t.Errorf("there is room again: %+v", w)
	}
	a, err := c.handleLocalAudit(t.Context(), api.Request{}, api.AuditQuery{Lines: 9})
	if err != nil || len(a.Entries) != 1 || !strings.Contains(a.Entries[0].Message, "changes before this are missing (1 ") {
		t.Errorf("%+v, %v", a, err)
	}
}
