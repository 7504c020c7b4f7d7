package nextjs

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

var seed = flag.Uint64("seed", 126, "chooses the order of faults, and the servers and pages that they meet")

// newsroom edits the shop, and knows what each read must show.
type newsroom struct {
	*shop
	t      *testing.T
	random *rand.Rand
	// isHealing is set from the end of a split until the servers know each other again.
	isHealing atomic.Bool
	healings  atomic.Int64
	reads     atomic.Int64

	mu    sync.Mutex             // guards saved
	saved map[string][]time.Time // by part: when each edit was confirmed
}

func TestEditsSurviveFaults(t *testing.T) {
	lab.Beside(t)
	s := startShop(t, buildShop(t))
	if !s.lab.Spaces() {
		t.Skip("needs network namespaces")
	}
	room := &newsroom{shop: s, t: t, random: rand.New(rand.NewPCG(*seed, 0)), saved: make(map[string][]time.Time)}
	ctx, stop := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop()
	for i := range 2 * len(s.nodes) {
		readers.Go(func() { room.read(ctx, s.nodes[i%len(s.nodes)], rand.New(rand.NewPCG(*seed, uint64(i+1)))) })
	}
	faults := []func(*lab.Node){room.killWorker, room.stallWorker, room.crashNode, room.stallServer, room.rebootServer, room.split,
		room.deployAndRollBack}
	rounds := 1
	if suite.Full() {
		rounds = 3
	}
	for range rounds {
		for _, i := range room.random.Perm(len(faults)) {
			faults[i](s.nodes[room.random.IntN(len(s.nodes))])
			suite.Ready(t, s.nodes[0], 6, 2*time.Minute)
			room.editThrough(s.nodes)
		}
	}
	edits := 0
	for _, p := range listParts() {
		s.expectEverywhere(t, p.page, len(room.saved[p.name]))
		edits += len(room.saved[p.name])
	}
	t.Logf("%d reads were checked beside %d edits", room.reads.Load(), edits)
}

// findOldest returns the oldest edit that a read may show. Only an idle machine keeps the promised second.
func (r *newsroom) findOldest(p part, began time.Time) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	count, _ := slices.BinarySearchFunc(r.saved[p.name], began.Add(-suite.Span(4*time.Second, time.Second)), time.Time.Compare)
	return count
}

func (r *newsroom) read(ctx context.Context, n *lab.Node, random *rand.Rand) {
	for pace := time.Tick(30 * time.Millisecond); ctx.Err() == nil && !r.t.Failed(); <-pace {
		parts := listParts()
		p, began := parts[random.IntN(len(parts))], time.Now()
		healings, wasHealing := r.healings.Load(), r.isHealing.Load()
		got := r.get(r.t, n, p.page)
		metSplit := wasHealing || r.healings.Load() != healings
		switch oldest := r.findOldest(p, began); {
		case got.status == 0 || got.status > http.StatusInternalServerError || metSplit:
		case got.edit() < oldest:
			r.t.Errorf("%s%s at %s: status %d with the edit %d, after %d; %v", n.Name, p.page, began.Format(time.StampMilli), got.status,
				got.edit(), oldest, got.header)
		default:
			r.reads.Add(1)
		}
		if random.IntN(20) == 0 {
			r.expectOwnResponses(r.t, n)
		}
	}
}

func (r *newsroom) confirm(p part) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.saved[p.name] = append(r.saved[p.name], time.Now())
}

// editThrough changes half of the parts, so that the others show what a fault does to old edits.
func (r *newsroom) editThrough(nodes []*lab.Node) {
	parts := listParts()
	for _, i := range r.random.Perm(len(parts))[:len(parts)/2] {
		n := nodes[r.random.IntN(len(nodes))]
		lab.Eventually(r.t, time.Minute, func() error { return r.trySave(r.t, n, parts[i], len(r.saved[parts[i].name])+1) })
		r.confirm(parts[i])
	}
	wanted := r.reads.Load() + 150 // which take over a second
	lab.Eventually(r.t, time.Minute, func() error {
		if r.t.Failed() {
			r.t.FailNow()
		}
		return suite.AtLeast(int(r.reads.Load()), int(wanted))
	})
}

func (r *newsroom) editBeside(n *lab.Node) {
	r.editThrough(slices.DeleteFunc(slices.Clone(r.nodes), func(other *lab.Node) bool { return other == n }))
}

func (r *newsroom) signalWorker(n *lab.Node, signal syscall.Signal) (pid int) {
	workers, err := n.Workers()
	if err != nil {
		r.t.Fatal(err)
	}
	pid = suite.FindWorker(r.t, workers, n.Name, fmt.Sprint(r.random.IntN(2))).PID
	if err := syscall.Kill(pid, signal); err != nil {
		r.t.Fatal(err)
	}
	return pid
}

func (r *newsroom) killWorker(n *lab.Node) {
	r.t.Log("a worker crashes on", n.Name)
	r.signalWorker(n, syscall.SIGKILL)
	r.editThrough(r.nodes)
}

func (r *newsroom) stallWorker(n *lab.Node) {
	r.t.Log("a worker stalls on", n.Name)
	pid := r.signalWorker(n, syscall.SIGSTOP)
	time.AfterFunc(3*time.Second, func() { _ = syscall.Kill(pid, syscall.SIGCONT) }) // it may have been replaced
	r.editBeside(n)
}

func (r *newsroom) crashNode(n *lab.Node) {
	r.t.Log("the node crashes on", n.Name)
	lab.CrashNode(r.t, n, time.Minute)
	r.editThrough(r.nodes)
}

func (r *newsroom) stallServer(n *lab.Node) {
	r.t.Log(n.Name, "stalls")
	n.SignalAll(syscall.SIGSTOP)
	resumed := make(chan struct{})
	time.AfterFunc(5*time.Second, func() {
		n.SignalAll(syscall.SIGCONT)
		close(resumed)
	})
	r.editBeside(n)
	<-resumed
}

func (r *newsroom) rebootServer(n *lab.Node) {
	r.t.Log(n.Name, "loses power")
	n.Kill()
	r.editBeside(n)
	n.Restart()
	n.Voters(time.Minute, 3, 3)
}

// split has both sides edit.
func (r *newsroom) split(n *lab.Node) {
	r.t.Log(n.Name, "is cut off")
	n.Cut()
	r.editBeside(n)
	alone, p := *r.shop, listParts()[0]
	alone.client = &http.Client{Transport: &http.Transport{DialContext: n.DialContext, DisableKeepAlives: true}, Timeout: 15 * time.Second}
	lab.Eventually(r.t, time.Minute, func() error {
		return alone.trySave(r.t, n, p, len(r.saved[p.name])+1)
	})
	r.isHealing.Store(true)
	r.healings.Add(1)
	n.Mend()
	for _, each := range r.nodes {
		each.Voters(time.Minute, 3, 3)
	}
	r.confirm(p)
	r.isHealing.Store(false)
}

func (r *newsroom) deployAndRollBack(n *lab.Node) {
	r.t.Log("a deploy, and a rollback through", n.Name)
	release := fmt.Sprint("RELEASE=", r.random.Uint64())
	deployed := make(chan lab.Result, 1)
	go func() {
		deployed <- r.nodes[0].RunLong(r.dir, slices.Concat([]string{"deploy", "-env", release}, r.flags)...)
	}()
	for len(deployed) == 0 {
		r.editThrough(r.nodes)
	}
	if result := <-deployed; result.Code != 0 {
		r.t.Fatal(result.Out, result.Err)
	}
	n.Must("rollback", "shop")
}
