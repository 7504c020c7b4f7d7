package control

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

// troubledReports has a finding of each source that needs no database.
func troubledReports(f fixture) map[string]api.LocalStatus {
	f.openGossip("h2-2")
	f.setOthers(member("a", mesh.Alive), member("b", mesh.Failed), member("c", mesh.Alive))
	tied := newApp("tied", "one")
	tied.Placement.Nodes = []string{"b"}
	f.put(tied, false)
	f.put(newApp("web", "one"), false)
	reports := map[string]api.LocalStatus{}
	for i, node := range []string{"a", "h2"} {
		reports[node] = api.LocalStatus{Time: time.Now().Add(time.Duration(i) * time.Minute), Member: api.MemberStatus{Uptime: 60},
			Progress: map[string]api.NodeProgress{"web": {Want: 1, Error: "exit code 1"}},
			Warnings: []api.Warning{findings.NoLease.New(findings.App("web", node)), findings.DiskLow.New(findings.Subject(node), 7)}}
	}
	return reports
}

func listKeysAndTexts(found []api.Warning) (lines []string) {
	for _, w := range found {
		lines = append(lines, fmt.Sprintf("%s %q %s", w.Severity, w.Key(), w.What))
	}
	return lines
}

// Webhooks would fire again if a key changed.
func TestFindingsStayAsRecorded(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		got := listKeysAndTexts(f.view.seen(troubledReports(f)).Warnings)
		equal(t, "findings", got, []string{
			`critical "app_down\ttied\t" tied runs nowhere: b is not in the cluster`,
			`critical "server_failed\t\tb" b () has failed`,
			`critical "no_lease\tweb\t" web does not run on a, h2: no majority of the servers confirms that it runs nowhere else`,
			`critical "app_failed\tweb\t" web on a, h2: exit code 1`,
			`warning "disk_low\t\ta" the disk of a has only 7 MiB left`,
			`warning "disk_low\t\th2" the disk of h2 has only 7 MiB left`,
			`warning "clock\t\t" the clocks of a, h2 are up to 1m0s apart`,
			`warning "server_silent\t\tc" c does not answer: its workers and warnings are missing here`,
		})
	})
}

func TestDescribeFiltersTheFindingsOfStatus(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		reports := troubledReports(f)
		all := f.view.seen(reports).Warnings
		for _, name := range []string{"web", "tied"} {
			want := slices.DeleteFunc(slices.Clone(all), func(w api.Warning) bool { return w.App != name })
			got := selectFindings(f.view.summarize(reports, api.Only(name)).Warnings, f.cluster.State().Apps.Get(name))
			equal(t, name, got, want)
		}
		equal(t, "title", all[0].Title, "tied is down")
	})
}
