package tutorial

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"meshnode/store/spec"
)

var firstFault = flag.Int("first-fault", 0, "skip this many faults of TestReplicasSurviveFaults")

type replicaFault struct {
	name  string
	begin func(server int) (end func())
}

// newSignalFault signals the processes of a server that pgrep selects.
func (w *world) newSignalFault(signal, name, selection string) replicaFault {
	return replicaFault{signal + " " + name, func(server int) func() {
		w.must(fmt.Sprintf("pids=$(pgrep --ns %s --nslist pid %s) && { kill -%s $pids; true; }", w.systemd[server-1], selection, signal))
		return func() {
			if signal == "STOP" {
				w.must(fmt.Sprintf("kill -CONT $(pgrep --ns %s --nslist pid); true", w.systemd[server-1]))
			}
		}
	}}
}

// newSplit drops packets between a server and that many of its peers. Clients still reach all servers.
func (w *world) newSplit(name string, peers int, hooks ...string) replicaFault {
	return replicaFault{name, func(server int) func() {
		host, rules := w.lab.Host(server), "add table ip split"
		for _, hook := range hooks {
			rules += fmt.Sprintf("; add chain ip split %s { type filter hook %[1]s priority 0; }", hook)
			peerField := map[string]string{"input": "saddr", "output": "daddr"}[hook]
			for i := range peers {
				rules += fmt.Sprintf("; add rule ip split %s ip %s %s drop", hook, peerField, w.lab.Host((server+i)%servers+1).IP)
			}
		}
		host.Shell("nft '%s'", rules)
		return func() { host.Shell("nft delete table ip split") }
	}}
}

func (w *world) listReplicaFaults() []replicaFault {
	faults := []replicaFault{
		{"power cut", func(server int) func() {
			w.cutPower(server)
			return func() { w.restorePower(server) }
		}},
		w.newSplit("split", 2, "input", "output"), w.newSplit("deaf", 2, "input"), w.newSplit("mute", 2, "output"),
		w.newSplit("split from one peer", 1, "input", "output"), w.newSignalFault("STOP", "the whole server", "'^[^s]'"),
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
	const count, longest = 40, 25 * time.Second
	w, l := newLedgerShop(t)
	w.must("meshnode db replicate")
	faults, random := w.listReplicaFaults(), rand.New(rand.NewPCG(103, 1))
	w.killRejoiningStandby(l)
	order, primary := random.Perm(len(faults)), w.awaitProtected()
	l.resetGaps()
	for i := range count {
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
		if i < 2*len(faults) { // the others end in the middle of a failover
			l.awaitWrites(server)
		}
		end()
		primary = w.awaitProtected()
		l.expectRecovery(what, server, failoverLimit)
		l.awaitWrites(0)
		l.resetGaps()
	}
}

// killRejoiningStandby hits the moment at which PostgreSQL waits for a standby that Patroni has not yet recorded.
func (w *world) killRejoiningStandby(l *ledger) {
	primary := w.awaitProtected()
	standby := primary%servers + 1
	awaitNames := func(test string) string {
		return fmt.Sprintf(`ssh root@web-%d "timeout 90 sh -c 'until psql -XAt -U postgres -h %s -p %d \
			-c \"show synchronous_standby_names\" |
			%s; do sleep 0.05; done'"`, primary, spec.PostgresSocketFolder, spec.PostgresPort, test)
	}
	w.runOn(standby, "systemctl stop meshnode-postgres")
	w.must(awaitNames("grep -qv ,"))
	l.resetGaps()
	w.runOn(standby, "systemctl start meshnode-postgres")
	w.must(awaitNames("grep -q ,") + " && kill -9 " + w.systemd[standby-1])
	w.awaitFor(time.Minute, "! kill -0 "+w.systemd[standby-1])
	l.expectRecovery("a standby dies while it rejoins", standby, failoverLimit)
	w.restorePower(standby)
	l.awaitWrites(0)
}

func TestLedgerFindsAsynchronousLosses(t *testing.T) {
	w, l := newLedgerShop(t)
	w.must("meshnode db replicate")
	w.runOn(1, patronictl+"edit-config --force --quiet -s synchronous_mode=false")
	w.await(`[ -z "$(sql 'show synchronous_standby_names')" ]`)
	end := w.newSplit("split", 2, "input", "output").begin(1)
	l.awaitWrites(1)
	end()
	w.await("meshnode db list | grep 'web-1  *standby'")
	if l.countLost() == 0 {
		t.Error("the check finds no loss")
	}
}
