package supervisor

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"os/exec"
	"reflect"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/node/workers/supervisor/process"
)

func TestAdoptionRestoresWhatWasRecorded(t *testing.T) {
	s := newIdleSupervisor(t)
	s.sup.book = logs.Open(logs.Options{Dir: t.TempDir(), Logger: s.sup.log})
	defer s.sup.book.Close()
	spec := Spec{App: "a", Release: 4, Mode: ModePort, Serves: true, Account: Account{Header: 2}}
	spec.Uncaught = &Uncaught{Addrs: []string{":80"}}
	r := workerRecord{Spec: spec, ID: "a/3#7", Slot: 3, Number: 7, Marker: "run", Addr: "127.0.0.1:1", Started: time.Unix(1e9, 0),
		Restarts: 5,
		Finished: 2, User: os.Getuid(), Ready: true, StopSent: true, ReportsLoad: true, TimeToListen: time.Minute, Replacing: 6,
		Listens: []nodeipc.Query{{Key: "k", Port: 80}, {Key: "path", Port: -1}}}
	meta, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	var fds []int
	for range keptFDs {
		var pipe [2]int
		if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
			t.Fatal(err)
		}
		fds = append(fds, pipe[0])
		closeFDs(pipe[1:])
	}
	s.sup.adopt(keeper.Kept{Meta: meta, FDs: fds, PID: 1 << 30, Reaped: true}, r)
	sl := s.sup.findSlot("a", 3)
	defer sl.logs.Close()
	p := sl.processes[r.ID]
	p.finish()
	want := Worker{ID: r.ID, App: "a", Slot: 3, Release: 4, Mode: ModePort, Serves: true, PID: 1 << 30, Addr: r.Addr, Header: 2,
		Uncaught: []string{":80"}, Checks: &Checks{}, Adopted: true, Reports: true}
	if !reflect.DeepEqual(p.Worker, want) {
		t.Errorf("got worker %+v, want %+v", p.Worker, want)
	}
	s.want("record", *p.loadRecord(), r)
	group := p.process.(*process.Group)
	s.want("client ports", r.clientPorts(), "[80]")
	s.want("flags", group.WasReaped &&
		group.WasStopped &&
		p.startup.askedForPort.Load() &&
		isClosed(p.startup.up), true)
	s.want("time to listen", s.sup.startTimes.longest["a"], "1m0s")
	s.want("uncaught apps", s.sup.Uncaught()["a"], *spec.Uncaught)
	sl.perform(sl.adoptProcesses())
	st := sl.snapshot()
	s.want("status", []any{st.State, st.Worker, st.Release, st.Restarts, st.Finished}, "[ready a/3#7 4 5 2]")
	s.want("its slot knows it", []bool{sl.latest.Load() == p, sl.lastReady == p, len(s.sup.listServingWorkers()) == 1}, "[true true true]")
	s.want("router", s.r.said(), "[route a/3#7]")
}

func TestUnreadableRecordOfAReapedWorkerKillsNothing(t *testing.T) {
	t.Parallel()
	other := exec.Command("sleep", "60") // an unrelated process that reuses the worker's PID
	other.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	newBench(t).sup.Adopt([]keeper.Kept{{Name: workerRecordKey("a/0#1"), Meta: []byte("{"), PID: other.Process.Pid, Reaped: true}})
	_ = other.Process.Signal(syscall.SIGTERM) // an earlier SIGKILL would show in the exit status
	if err := other.Wait(); err == nil || err.Error() != "signal: terminated" {
		t.Errorf("the other program ended with %v, want the test's SIGTERM", err)
	}
}

func TestEmbeddedWorkerServesAndIsReplacedAfterAFailure(t *testing.T) {
	t.Parallel()
	b, servers := newBench(t), make(chan *http.Server, 2)
	spec := b.spec(1, "")
	spec.WaitReady, spec.Restart.Delay = false, time.Millisecond
	spec.Account.Embedded = func(*rights.User) (Server, error) {
		server := &http.Server{ReadHeaderTimeout: limit}
		servers <- server
		return server, nil
	}
	b.start(spec, StartFirst)
	first := b.ready(1)
	if err := (<-servers).Close(); err != nil {
		t.Fatal(err)
	}
	second := b.until("restart", func(st Status) bool { return st.State == StateReady && st.Worker != first.Worker })
	if second.Restarts != 1 ||
		!second.Runs() ||
		!b.r.has("unroute "+first.Worker) ||
		!b.r.has("ended "+first.Worker) {
		t.Errorf("got status %+v and router %v, want one restart after the first worker has ended", second, b.r.said())
	}
	c, err := net.Dial("tcp", b.r.worker(second.Worker).Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	b.sup.Stop("app", 0)
	b.stopped()
	_ = c.SetDeadline(time.Now().Add(limit / 2))
	if _, err := c.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Errorf("got %v, want the connection to be closed with the worker", err)
	}
}

func TestFallBackToModePort(t *testing.T) {
	s := newIdleSupervisor(t)
	spec := Spec{App: "a", Mode: ModeCluster, Port: 80, WaitReady: true, Health: Health{Path: "/", TCP: true, GRPC: true}}
	spec.Undecided = true
	sl := s.add("a").slot
	for _, c := range []struct {
		known Uncaught
		want  string
	}{
		{Uncaught{Seen: true}, "[cluster false 80 true true / true true false]"},
		{Uncaught{}, "[port true 0 false false / true true false]"},
		{Uncaught{Alone: true}, "[port false 0 false false  false false true]"},
	} {
		s.sup.uncaught.set("a", c.known)
		got := sl.fallBack(spec)
		_, alone := s.sup.alone(got)
		h := got.Health
		s.want("spec", []any{got.Mode, got.Serves, got.Port, got.WaitReady, got.Undecided, h.Path, h.TCP, h.GRPC, alone}, c.want)
	}
	sl.fallBack(Spec{App: "a", Mode: ModePort})
	s.want("after the operator has chosen a mode", s.sup.Uncaught(), "map[]")
}

func TestPortMoveHoldsForOneSlotAndRelease(t *testing.T) {
	s := newIdleSupervisor(t)
	moved, other := s.add("a").slot, s.add("a").slot
	moved.portMove.Store(&portMove{release: 1, uncaught: Uncaught{Lacks: "_listen2"}})
	spec := Spec{App: "a", Mode: ModeCluster, Release: 1}
	s.want("its slot", moved.fallBack(spec).Mode, ModePort)
	s.want("another slot", other.fallBack(spec).Mode, ModeCluster)
	s.want("another release", moved.fallBack(Spec{App: "a", Mode: ModeCluster, Release: 2}).Mode, ModeCluster)
	s.sup.uncaught.set("a", Uncaught{Seen: true})
	s.want("beside a suspicion", moved.fallBack(spec).Uncaught.Lacks, "_listen2")
	s.sup.uncaught.set("a", Uncaught{Alone: true})
	s.want("beside an app that ignores PORT", moved.fallBack(spec).Uncaught.Alone, true)
}

func TestOnlyWorkerMovesToTheLowestSlotLeft(t *testing.T) {
	s := newIdleSupervisor(t)
	all := []*workerProcess{s.add("a"), s.add("a"), s.add("a"), s.add("a")}
	s.sup.uncaught.set("a", Uncaught{Alone: true, Slot: 2})
	s.sup.remove(all[0].slot)
	s.want("slot", s.sup.Uncaught()["a"].Slot, 2)
	s.sup.remove(all[2].slot)
	s.want("slot and its commands", []any{s.sup.Uncaught()["a"].Slot, commandsFor(all[1])}, []any{1, []slotEvent{vacancyEvent{}}})
	s.sup.remove(all[3].slot)
	s.sup.remove(all[1].slot)
	s.want("after the last slot", s.sup.Uncaught(), "map[]")
}

func TestAskingForAPortClearsOnlyASuspicion(t *testing.T) {
	for _, seen := range []bool{true, false} {
		s := newIdleSupervisor(t)
		s.sup.uncaught.set("a", Uncaught{Seen: seen})
		p := s.add("a")
		h := ipcHandler{p}
		h.Listen(nodeipc.Query{Key: "path", Port: -1})
		s.want("asked after a path", p.startup.askedForPort.Load(), false)
		h.Listen(nodeipc.Query{Key: "80", Port: 80})
		h.Listen(nodeipc.Query{Key: "81", Port: 81})
		h.Unlisten("80")
		s.r.refuse.Store(true)
		h.Listen(nodeipc.Query{Key: "3000", Port: 3000})
		s.want("ports", p.loadRecord().clientPorts(), "[81]")
		s.want("forgotten", len(s.sup.Uncaught()) == 0, seen)
	}
}
