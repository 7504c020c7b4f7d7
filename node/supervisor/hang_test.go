package supervisor

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/supervisor/nodeipc"
)

// addSilent returns a Node.js worker that listens, and answers no ping.
func addSilent(s *stillLife, app string) *process {
	p := s.add(app)
	p.run = "no process has this mark"
	ours, theirs, err := nodeipc.Pair()
	if err != nil {
		s.t.Fatal(err)
	}
	defer ours.Close()
	file, err := ours.File()
	if err != nil {
		s.t.Fatal(err)
	}
	estate := nodeipc.Estate{Path: nodeipc.Rendezvous(s.t.TempDir(), "1"), Root: true,
		Channels: []nodeipc.Remains{{Preload: true, Load: true}}}
	if p.Channel, err = nodeipc.AdoptFamily([]*os.File{file}, estate, os.Getuid(), handler{p}); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _, _ = p.Channel.Close(), theirs.Close() })
	p.opened.Store(1)
	return p
}

func TestSilence(t *testing.T) {
	for _, c := range []struct {
		name         string
		change       func(*stillLife, *process)
		out, replace int // in which second; 0 = never
	}{
		{"plain", func(*stillLife, *process) {}, 2, 6},
		{"clients wait", func(s *stillLife, _ *process) { s.r.tie = 4 * time.Second }, 4, 6},
		{"clients wait long", func(s *stillLife, _ *process) { s.r.tie = time.Hour }, 6, 6},
		{"may hang", func(_ *stillLife, p *process) { p.spec.Health.Hang = -1 }, 0, 0},
		{"late looks", func(s *stillLife, _ *process) { s.late = true }, 0, 0},
		{"never listened", func(_ *stillLife, p *process) { p.opened.Store(0) }, 0, 0},
		{"strict", func(_ *stillLife, p *process) { p.opened.Store(0); p.spec.Health.Strict = true }, 2, 6},
		{"listened late", func(_ *stillLife, p *process) { p.opened.Store(int64(2 * time.Second)) }, 3, 7},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStillLife(t)
			s.sup.o.Traffic, s.silent = s.r, make(map[*process]time.Duration)
			p := addSilent(s, "a")
			p.spec.Health.Hang = 6 * time.Second
			c.change(s, p)
			out, replace := 0, 0
			for second := 0; second < 8 && replace == 0; second++ {
				time.Sleep(time.Second)
				s.lookAt(p, healthTally{}, 0, time.Now())
				if out == 0 && s.r.has("unroute a0") {
					out = second
				}
				if q := s.queue["a"]; len(q) > 0 && q[0].abrupt && p.stuck() {
					replace = second
				}
			}
			s.want(c.name+": out and replaced", []int{out, replace}, []int{c.out, c.replace})
		})
	}
}

func TestRecatch(t *testing.T) {
	s := newStillLife(t)
	all := []*process{addSilent(s, "a"), addSilent(s, "a"), s.add("a"), addSilent(s, "b")}
	all[1].asked.Store(true)
	all[2].Uncaught = []string{":80"}
	s.recatch(all, time.Now())
	s.want("workers that are replaced for binding their own ports", [][]string{s.queued("a"), s.queued("b")}, "[[a0] []]")
}
