package cli

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// expectRows checks that a table contains the rows, ignoring column widths.
func expectRows(t *testing.T, table string, rows ...string) {
	t.Helper()
	words := strings.Join(strings.Fields(strings.ReplaceAll(table, "│", " ")), " ") + " "
	for _, row := range rows {
		if !strings.Contains(words, row+" ") {
			t.Errorf("want %q in:\n%s", row, table)
		}
	}
}

func TestFiguresStandInTheirColumns(t *testing.T) {
	workers := []api.WorkerStatus{{App: "web", ID: 1, Namespace: "shop", Worker: "2", Node: "a", PID: 3, Status: "ready", Mode: "fork",
		Release: 4, Restarts: 5, CPU: 60, Memory: 7 << 20, Load: 0.08, Connections: 9, Uptime: 70}}
	expectRows(t, workersBox(workers, false, 0), "1 web shop 2 a fork 3 1m10s 5 ready 8% 60% 7.0MiB 9")
	expectRows(t, workersTable(workers), "web 2 a 3 ready fork 4 5 8% 60% 7.0MiB 9 1m10s")
	up := api.MemberStatus{Node: "a", Addr: "a:1", Status: "alive", Role: "voter", Cores: 2, Load: 0.3, Connections: 4, ForwardedIn: 5,
		ForwardedOut: 6, Version: "v7", Uptime: 8}
	failed, left := up, up
	failed.Status, left.Status = "failed", "left"
	expectRows(t, membersTable([]api.MemberStatus{up, failed, left}, 0), "alive voter 30% 4 5 6 2 v7 8s", "failed voter - - - - 2 v7 -",
		"left voter - - - - 2 v7 -")
	status := api.AppStatus{App: "web", Release: 1, Listen: []string{":80"}, Ready: 2, Workers: 3, Restarts: 4, Connections: 5}
	status.URLs = []string{"a.test", "b.test", "c.test"}
	expectRows(t, appsTable([]api.AppStatus{status}, 0), "web 1 :80 2/3", "4 5 - a.test +2")
	status.Listen = []string{":80", "127.0.0.1:81"}
	app := spec.App{Listen: []string{":80"}}
	app.Learned, app.Timeouts.Listen, app.Timeouts.Drain, app.Timeouts.Kill = []string{":80", ":81"}, 1, 90, 0.5
	expectRows(t, specTable(api.Description{App: app, Status: status}), "2 of 3 workers ready", "addresses 127.0.0.1:81,:80",
		"listen 1s, drain 1m30s, kill 500ms",
		"restarts 4 connections 5", "per node max")
	d := api.Description{}
	d.App.Clients.ProxyProtocol = []string{"*"}
	d.Nodes = append(d.Nodes, api.NodeWorkers{Node: "a"})
	c := &d.Nodes[0].Clients
	c.Open, c.Clients, c.OverLimit, c.OverClientLimit, c.BadHeader, c.Untrusted = 1, 2, 3, 4, 5, 6
	expectRows(t, clientsTable(d), "a 1 2 3 4 5 6")
}

func TestDoctorIsSuggestedForTroubleBetweenServers(t *testing.T) {
	for _, tt := range []struct {
		status       string
		uptime       float64
		quorum, want bool
	}{{"alive", 1, true, false}, {"left", 0, true, false}, {"alive", 0, true, true}, {"failed", 1, true, true}, {"alive", 1, false, true}} {
		s := api.Status{Cluster: "c", Quorum: tt.quorum, Warnings: []api.Warning{{}},
			Members: []api.MemberStatus{{Status: tt.status, Uptime: tt.uptime}}}
		if got := doctorHint(s); (got != "") != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
