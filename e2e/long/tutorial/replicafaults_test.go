package tutorial

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab/machines"
	"meshnode/store/spec"
)

var (
	firstFault = flag.Int("first-fault", 0, "skip this many faults of TestReplicasSurviveFaults")
	lastFault  = flag.Int("last-fault", 40, "end TestReplicasSurviveFaults after this fault")
)

type replicaFault struct {
	name  string
	begin func(server int) (end func())
}

// newSignalFault signals the processes of a server that pgrep selects.
func (w *world) newSignalFault(signal, name, selection string) replicaFault {
	return replicaFault{signal + " " + name, func(server int) func() {
		w.Must(fmt.Sprintf("pids=$(pgrep --ns %s --nslist pid %s) && { kill -%s $pids; true; }", w.Systemd[server-1], selection, signal))
		return func() {
			if signal == "STOP" {
				w.Must(fmt.Sprintf("kill -CONT $(pgrep --ns %s --nslist pid); true", w.Systemd[server-1]))
			}
		}
	}}
}

// newSplit drops packets between a server and that many of its peers. Clients still reach all servers.
func (w *world) newSplit(name string, peers int, hooks ...string) replicaFault {
	return replicaFault{name, func(server int) func() {
		host, rules := w.Lab.Host(server), "add table ip split"
		for _, hook := range hooks {
			rules += fmt.Sprintf("; add chain ip split %s { type filter hook %[1]s priority 0; }", hook)
			peerField := map[string]string{"input": "saddr", "output": "daddr"}[hook]
			for i := range peers {
				rules += fmt.Sprintf("; add rule ip split %s ip %s %s drop", hook, peerField, w.Lab.Host((server+i)%servers+1).IP)
			}
		}
		host.Shell("nft '%s'", rules)
		return func() { host.Shell("nft delete table ip split") }
	}}
}

func (w *world) listReplicaFaults() []replicaFault {
	faults := []replicaFault{
		{"power cut", func(server int) func() {
			w.CutPower(server)
			return func() { w.RestorePower(server) }
		}},
		w.newSplit("split", 2, "input", "output"), w.newSplit("deaf", 2, "input"), w.newSplit("mute", 2, "output"),
		w.newSplit("split from one peer", 1, "input", "output"), w.newSignalFault("STOP", "the whole server", "'^[^s]'"),
		{"hung disk", w.FreezeDisk}, {"full disk", func(server int) func() { return w.FillDisk(server, 0) }},
		{"link to the next cut", func(server int) func() { return w.BlockReplicaPorts(server, server%servers+1) }},
		{"link between the others cut", func(server int) func() { return w.BlockReplicaPorts(server%servers+1, (server+1)%servers+1) }},
	}
	for _, signal := range []string{"KILL", "STOP"} {
		faults = append(faults, w.newSignalFault(signal, "PostgreSQL", "-x postgres"), w.newSignalFault(signal, "Patroni", "-x patroni"),
			w.newSignalFault(signal, "the postmaster", "-f 'bin/postgres -D'"), w.newSignalFault(signal, "etcd", "-x etcd"),
			w.newSignalFault(signal, "meshnode", "-x meshnode"))
	}
	return faults
}

// Each kind of fault first hits the primary for longer than its leader key lasts. The rest hit any server, for any time.
func TestReplicasSurviveFaults(t *testing.T) {
	const longest = 25 * time.Second
	w, l := newShopWithDataDisks(t).openLedger()
	w.Must("meshnode db replicate")
	faults, random := w.listReplicaFaults(), rand.New(rand.NewPCG(103, 1))
	w.killRejoiningStandby(l)
	order, primary := random.Perm(len(faults)), w.AwaitProtected()
	l.ResetGaps()
	for i := range *lastFault {
		fault, offset, lasts := faults[order[i%len(faults)]], 0, longest
		if i >= len(faults) {
			offset, lasts = random.IntN(servers), time.Duration(random.Int64N(int64(longest)))
		}
		if i < *firstFault {
			continue
		}
		server := (primary-1+offset)%servers + 1
		what := fmt.Sprintf("%d: %s on web-%d (primary web-%d)", i+1, fault.name, server, primary)
		t.Log(time.Now().Format(time.TimeOnly), what)
		end := fault.begin(server)
		if !strings.HasPrefix(fault.name, "KILL") {
			time.Sleep(lasts) // the length of the fault
		}
		if i < 3*len(faults)/2 { // the others end in the middle of a failover
			l.AwaitWrites(server)
		}
		end()
		primary = w.AwaitProtected()
		limit := failoverLimit
		if strings.HasSuffix(fault.name, " disk") {
			limit = machines.DiskFailoverLimit
		}
		l.ExpectRecovery(what, server, limit)
		l.AwaitWrites(0)
		l.ResetGaps()
	}
}

// killRejoiningStandby hits the moment at which PostgreSQL waits for a standby that Patroni has not yet recorded.
func (w *world) killRejoiningStandby(l *machines.Ledger) {
	primary := w.AwaitProtected()
	standby := primary%servers + 1
	awaitNames := func(test string) string {
		return fmt.Sprintf(`ssh root@web-%d "timeout 90 sh -c 'until psql -XAt -U postgres -h %s -p %d \
			-c \"show synchronous_standby_names\" |
			%s; do sleep 0.05; done'"`, primary, spec.PostgresSocketFolder, spec.PostgresPort, test)
	}
	w.RunOn(standby, "systemctl stop meshnode-postgres")
	w.Must(awaitNames("grep -qv ,"))
	l.ResetGaps()
	w.RunOn(standby, "systemctl start meshnode-postgres")
	w.Must(awaitNames("grep -q ,") + " && kill -9 " + w.Systemd[standby-1])
	w.AwaitOff(standby, time.Minute)
	l.ExpectRecovery("a standby dies while it rejoins", standby, failoverLimit)
	w.RestorePower(standby)
	l.AwaitWrites(0)
}

func TestLedgerFindsAsynchronousLosses(t *testing.T) {
	w, l := newLedgerShop(t)
	w.Must("meshnode db replicate")
	w.RunOn(1, patronictl+"edit-config --force --quiet -s synchronous_mode=false")
	w.Await(`[ -z "$(sql 'show synchronous_standby_names')" ]`)
	end := w.newSplit("split", 2, "input", "output").begin(1)
	l.AwaitWrites(1)
	end()
	w.Await("meshnode db list | grep 'web-1  *standby'")
	if l.CountLost() == 0 {
		t.Error("the check finds no loss")
	}
}
