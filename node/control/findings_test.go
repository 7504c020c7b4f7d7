package control

import (
	"fmt"
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

func TestFindingsAreMergedAndRanked(t *testing.T) {
	now, all := time.Unix(1_800_000_000, 0).UTC(), make(map[string]api.LocalStatus)
	for i, node := range []string{"h1", "h10"} {
		open := findings.Kind{Code: "exposed", Severity: api.SeverityNote, Text: "{app} is open"}
		busy := findings.Kind{Code: api.FindingOverloaded, Severity: api.SeverityWarning,
			Text: "{app} on {nodes} has turned away {count} requests"}
		full := findings.Kind{Code: "disk_full", Severity: api.SeverityCritical, Text: "the disk of {subject} is full"}
		all[node] = api.LocalStatus{Warnings: []api.Warning{open.New(findings.App("db")), full.New(findings.Subject(node)),
			busy.New(findings.About{App: "shop", Nodes: []string{node}, Requests: uint64(i + 1)})},
			LocalInsights: api.LocalInsights{
				FirstSeen: map[string]time.Time{api.Warning{Code: "disk_full", Subject: "h1"}.Key(): now.Add(-time.Hour)}}}
	}
	got := ""
	for _, w := range rankFindings(mergeFindings(all), all, now) {
		got += fmt.Sprintln(w.Severity, now.Sub(w.Since), w.What)
	}
	if want := `critical 1h0m0s the disk of h1 is full
critical 0s the disk of h10 is full
warning 0s shop on h1, h10 has turned away 3 requests
note 0s db is open
`; got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestLowResources(t *testing.T) {
	for free, want := range map[api.Free]int{{Memory: 20 << 20, MemoryShare: 0.02, Disk: 1 << 30, DiskShare: 0.04}: 2,
		{Memory: 100 << 20, MemoryShare: 0.2, Disk: 100 << 30, DiskShare: 0.02}: 1} {
		if got := resourceWarnings("h1", &free); len(got) != want {
			t.Errorf("%+v: %+v", free, got)
		}
	}
}
