package supervisor

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"meshnode/node/workers/supervisor/keeper"
	"meshnode/node/workers/supervisor/process"
)

// fakeProgram describes how the processes of a fakeNode behave.
type fakeProgram struct {
	lifetime    time.Duration // 0 = until it is stopped
	ignoresStop bool
	memory      func(age time.Duration) uint64
}

type fakeProcess struct {
	fakeProgram
	started time.Time
	exit    chan process.Exit
}

func (f *fakeProcess) Wait(handOver <-chan struct{}, onExit func()) (exit process.Exit, ended bool) {
	select {
	case <-handOver:
		return exit, false
	case exit = <-f.exit:
	case <-time.After(cmp.Or(f.lifetime, 1000*time.Hour)):
	}
	onExit()
	return exit, true
}

func (f *fakeProcess) Stop(signal unix.Signal) {
	if signal != 0 && !f.ignoresStop {
		f.exit <- process.Exit{}
	}
}
func (f *fakeProcess) Kill()                    { f.exit <- process.Exit{Status: 9, WasKilled: true} }
func (f *fakeProcess) Signal(unix.Signal) error { return nil }
func (f *fakeProcess) MeasureMemory() uint64    { return f.memory(time.Since(f.started)) }

// fakeNode is a complete supervisor on a fake clock that starts at midnight. It also plays the keeper, which holds records across upgrades.
type fakeNode struct {
	*Supervisor
	t       *testing.T
	begun   time.Time
	records sync.Map
	events  chan string
}

func (n *fakeNode) Hold(name string, meta json.RawMessage, _ ...int) error {
	return n.Update(name, meta)
}
func (n *fakeNode) Update(name string, meta json.RawMessage) error {
	n.records.Store(name, meta)
	return nil
}
func (n *fakeNode) Drop(name string) error { n.records.Delete(name); return nil }

func runFakeNode(t *testing.T, program fakeProgram, restart Restart, test func(*fakeNode, Spec)) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{t: t, begun: time.Now(), events: make(chan string, 1000)}
		record := func(what string) { n.events <- fmt.Sprint(time.Since(n.begun).Truncate(time.Second), " ", what) }
		o := Options{Dir: t.TempDir(), Router: &router{ws: make(map[string]Worker)}, Logger: hclog.NewNullLogger()}
		o.OnSkip = func(Worker, time.Time) { record("skip") }
		o.OnExit = func(e Exit) {
			e.Cause.Killed = ""
			record(cmp.Or(map[ExitCause]string{{Failed: true}: "fail", {Finished: true}: "finish"}[e.Cause], "stop"))
		}
		n.Supervisor = newSupervisor(o, func(p *workerProcess) (process.Process, error) {
			if record(fmt.Sprint("start", p.Slot)); restart.Off {
				p.started = p.started.Add(1) // a real run begins after the tick that has caused it
			}
			return &fakeProcess{program, time.Now(), make(chan process.Exit, 8)}, nil
		}, n)
		defer func() { n.Close(t.Context()) }()
		spec := Spec{App: "a", Release: 1, Mode: ModePort, Restart: restart, Times: Times{Listen: limit, Kill: 5 * time.Second}}
		time.Sleep(time.Millisecond) // so that nothing happens at the moment of a tick
		n.Start(0, spec, StartFirst)
		test(n, spec)
	})
}

// expect advances the clock, and compares the events that contain substr with want.
func (n *fakeNode) expect(seconds int, substr, want string) {
	n.t.Helper()
	time.Sleep(time.Duration(seconds) * time.Second)
	var got []string
	for synctest.Wait(); len(n.events) > 0; {
		if e := <-n.events; strings.Contains(e, substr) {
			got = append(got, e)
		}
	}
	if strings.Join(got, ", ") != want {
		n.t.Errorf("got  %s\nwant %s", strings.Join(got, ", "), want)
	}
}

func (n *fakeNode) upgrade(downtime time.Duration) {
	n.HandOver()
	time.Sleep(downtime)
	var kept []keeper.Kept
	for name, meta := range n.records.Range {
		kept = append(kept, keeper.Kept{Name: name.(string), Meta: meta.(json.RawMessage)})
	}
	n.Supervisor = newSupervisor(n.o, n.launch, n)
	n.Adopt(kept)
}
