package services

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// Requests go through an internal app to a database, each on a new connection, while every server stops in turn.
func TestStopKeepsServicesUntilWorkersHaveEnded(t *testing.T) {
	lab.NeedNode(t)
	l := lab.New(t, 3) // not beside others: it counts what a stop costs at 300 new connections a second
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	nodes := l.Cluster()
	startEcho(t, nodes[0])
	orders := lab.App(t, "orders.js")
	nodes[0].Must("start", "-n", "api", "-i", "1", "-settle", "0s", "-env", "LISTEN=4000", "-env", "UPSTREAM=5432", orders)
	nodes[0].Must("start", "-n", "web", "-i", "1", "-settle", "0s", "-env", "UPSTREAM=4000", orders)
	for i, n := range nodes {
		suite.Ready(t, nodes[0], 9, time.Minute)
		w := startShopWriters(t, l.Client(true), nodes[(i+1)%3].URL(3000, "/"), nodes[(i+2)%3].URL(3000, "/"))
		if err := n.Stop(time.Minute); err != nil {
			t.Fatal(err)
		}
		if failed := w.finish(t, "stop of "+n.Name); len(failed) > 0 {
			t.Errorf("the stop of %s: %v", n.Name, failed[0].err)
		}
		if !suite.Full() {
			return
		}
		n.Restart()
		n.Voters(time.Minute, 3, 3)
	}
}

// A single-instance database stops after the apps that use it, unless its server is cut off, because another server then starts it.
func TestStoppingServerHonoursItsLease(t *testing.T) {
	lab.Beside(t)
	t.Run("alone", func(t *testing.T) { stopBehindSlowApp(t, 1, false) })
	t.Run("connected", func(t *testing.T) { stopBehindSlowApp(t, 3, false) })
	t.Run("cut off", func(t *testing.T) { stopBehindSlowApp(t, 3, true) })
}

func stopBehindSlowApp(t *testing.T, servers int, cut bool) {
	t.Helper()
	_, nodes := newCluster(t, servers)
	savedData := filepath.Join(lab.AppDir(t), "data")
	startEcho(t, nodes[0], "-total", "1", "-kill-timeout", "1m", "-env", "SAVE_MS=1500", "-env", "SAVED="+savedData)
	workers, err := nodes[0].Workers()
	if err != nil || len(workers) != 1 {
		t.Fatal(workers, err)
	}
	home := nodes[slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name == workers[0].Node })]
	saved := filepath.Join(lab.AppDir(t), "saved")
	home.Must("start", "-n", "front", "-i", "1", "-on-node", home.Name, "-mode", "port", "-port", "4000", "-settle", "0s",
		"-kill-timeout", "1m", "-env", "SAVE_MS=15000", "-env", "SAVED="+saved, lab.App(t, "echo.js"))
	if home.Signal(syscall.SIGTERM); cut {
		home.Cut()
	}
	lab.Eventually(t, time.Minute, func() error {
		if syscall.Kill(workers[0].PID, 0) == nil {
			return errors.New("the database still runs")
		}
		return nil
	})
	if _, err := os.Stat(saved); (err == nil) == cut {
		t.Errorf("the database has ended after the app in front of it: %t", err == nil)
	}
	if _, err := os.Stat(savedData); err != nil { // a cluster that is shut down loses its majority too
		t.Errorf("the database had no time to save: %v", err)
	}
}

// The shipped unit gives a stop 90 s. A database that needs longer, and whose kill_timeout allows it, still saves.
func TestStopHonoursALongKillTimeout(t *testing.T) {
	if !suite.Full() {
		t.Skip("make test-services runs it")
	}
	lab.NeedNode(t)
	const host = 2 // it has no node yet
	d := newDebianLab(t, 1, "redis-server systemd")
	d.AddHost()
	d.bootSystemd(host)
	unit, err := os.ReadFile("../../../../deploy/meshnode.service")
	if err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile(lab.App(t, "echo.js"))
	if err != nil {
		t.Fatal(err)
	}
	d.write(host, "echo.js", string(script))
	local := strings.NewReplacer("/usr/local/bin/meshnode", lab.Binary(t), "User=meshnode", "Environment=PATH="+os.Getenv("PATH"),
		"/var/lib/meshnode", "/srv/data", "StateDirectory=meshnode", "")
	d.write(host, "/run/units/meshnode.service", local.Replace(string(unit)))
	d.sh(host, `systemctl daemon-reload; systemctl start meshnode
		MESHNODE_DATA_DIR=/srv/data meshnode start -n db -i 1 -mode port -port 127.0.0.1:5432 -settle 0s -kill-timeout 3m \
			-env SAVE_MS=100000 -env SAVED=/srv/saved echo.js
		systemctl stop meshnode`)
	if got := d.sh(host, "systemctl show -P Result meshnode; ls /srv/saved"); got != "success\n/srv/saved" {
		t.Errorf("the stop ended with %q", got)
	}
}

// After SIGTERM, PostgreSQL waits for its sessions to end, so the built-in check must close its own.
func TestCheckDoesNotHoldUpAStop(t *testing.T) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(found) == 0 || os.Geteuid() != 0 {
		t.Skip("needs root and PostgreSQL: apt-get install postgresql")
	}
	_, nodes := newCluster(t, 1)
	n, dir := nodes[0], lab.AppDir(t)
	fixture.RunShell(t, dir, "chmod o+x .. && chown postgres . && runuser -u postgres -- "+found[0]+"/initdb -A trust -N data")
	fixture.WriteFile(t, dir+"/meshnode.yaml", fmt.Sprintf(`apps:
  - name: db
    script: exec %s/postgres -D data -k %s -p $PORT
    user: postgres
    port: 127.0.0.1:5432
    total: 1
    serves: postgres-primary
    health: { interval: 1m }
    kill_timeout: 20s
`, found[0], dir))
	n.Must("apply", "-settle", "0s", dir+"/meshnode.yaml")
	n.Must("stop", "db")
	suite.AwaitOutput(t, n, "database system is shut down", "logs", "db")
	if out := n.Must("events").Out; strings.Contains(out, "standby") {
		t.Errorf("the stop is told as a failover:\n%s", out)
	}
}
