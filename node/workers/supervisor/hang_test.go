package supervisor

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/workers/supervisor/nodeipc"
)

// addSilent returns a Node.js worker that listens but never responds to pings.
func addSilent(s *idleSupervisor, app string) *workerProcess {
	p := s.add(app)
	p.marker = "no process has this mark"
	ours, theirs, err := nodeipc.Pair()
	if err != nil {
		s.t.Fatal(err)
	}
	defer ours.Close()
	file, err := ours.File()
	if err != nil {
		s.t.Fatal(err)
	}
	handover := nodeipc.Estate{Path: nodeipc.Rendezvous(s.t.TempDir(), "1"), Root: true,
		Channels: []nodeipc.Remains{{Preload: true, Load: true}}}
	if p.Channel, err = nodeipc.AdoptFamily([]*os.File{file}, handover, os.Getuid(), ipcHandler{p}); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _, _ = p.Channel.Close(), theirs.Close() })
	setListenTime(p, 1)
	return p
}

func TestSilence(t *testing.T) {
	for _, c := range []struct {
		name                   string
		change                 func(*idleSupervisor, *workerProcess)
		unroutedAt, replacedAt int // in seconds; 0 = never
	}{
		{"plain", func(*idleSupervisor, *workerProcess) {}, 2, 6},
		{"clients wait", func(s *idleSupervisor, _ *workerProcess) { s.r.tie = 4 * time.Second }, 4, 6},
		{"clients wait long", func(s *idleSupervisor, _ *workerProcess) { s.r.tie = time.Hour }, 6, 6},
		{"may hang", func(_ *idleSupervisor, p *workerProcess) { p.spec.Health.Hang = -1 }, 0, 0},
		{"late looks", func(*idleSupervisor, *workerProcess) {}, 0, 0},
		{"never listened", func(_ *idleSupervisor, p *workerProcess) { setListenTime(p, 0) }, 0, 0},
		{"strict", func(_ *idleSupervisor, p *workerProcess) { setListenTime(p, 0); p.spec.Health.Strict = true }, 2, 6},
		{"listened late", func(_ *idleSupervisor, p *workerProcess) { setListenTime(p, 2*time.Second) }, 3, 7},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newIdleSupervisor(t)
			s.sup.o.Traffic = s.r
			p := addSilent(s, "a")
			p.spec.Health.Hang = 6 * time.Second
			c.change(s, p)
			unroutedAt, replacedAt := 0, 0
			for second := 0; second < 8 && replacedAt == 0; second++ {
				time.Sleep(time.Second)
				if c.name == "late looks" {
					time.Sleep(2 * time.Second)
				}
				verdict := s.evaluateWorkers(time.Now())[0]
				if unroutedAt == 0 && s.r.has("unroute a0") {
					unroutedAt = second
				}
				if verdict.IsUrgent {
					replacedAt = second
				}
			}
			s.want(c.name+": out and replaced", []int{unroutedAt, replacedAt}, []int{c.unroutedAt, c.replacedAt})
		})
	}
}

func TestWorkersThatBindTheirOwnPorts(t *testing.T) {
	s := newIdleSupervisor(t)
	all := []*workerProcess{addSilent(s, "a"), addSilent(s, "a"), s.add("a"), addSilent(s, "b")}
	all[1].startup.askedForPort.Store(true)
	all[2].Uncaught = []string{":80"}
	s.want("workers that are replaced for binding their own ports", s.listToReplace(time.Now()), "[a0]")
}
