package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Absence is how long a node may be away before a rollout goes on without it. It gets the release when it is back.
const Absence = 3 * time.Second

// Rolling is one picture of a release on its way over the nodes.
type Rolling struct {
	Turns  []string // Turns are the nodes that had their turn, in its order.
	Peers  []Peer   // Peers are all nodes of the cluster.
	Leader string   // Leader is the node that gives the turns.
	Hold   int      // Hold is after how many turns the others wait until somebody promotes the release; 0 = they do not (count).
	Wave   int      // Wave is the most workers that are replaced at a time in the cluster; 0 means one.
}

// Peer is one node in the picture.
type Peer struct {
	Name      string
	Down      time.Duration // Down is for how long it has not lived; 0 while it lives.
	Left      bool          // Left: it said goodbye.
	Temporary bool          // Temporary: it may vanish, and a canary with it.
	Wave      int           // Wave is the most workers that it replaces at a time; 0 if it runs none.
	Proven    bool          // Proven: a worker of the release that it may run has stayed up.
	Done      bool          // Done: all its workers are ready, and of the release that it may run.
	Failed    bool          // Failed: a worker of that release does not run.
	Why       string        // Why says how it failed, or how far it is.
	Fetching  bool          // Fetching: the files of the release are on their way there.
	Unfit     string        // Unfit is why they do not arrive, or would not run there.
	Working   time.Duration // Working is for how long it has been seen to be neither.
	Limit     time.Duration // Limit is how long it may take.
}

// Move is what is to be done for a rollout now.
type Move uint8

// The moves.
const (
	Wait   Move = iota // Wait: the node whose turn it is works on.
	Turn               // Turn: the nodes get their turn.
	Finish             // Finish: all have it.
	Refuse             // Refuse: it failed on the node; all go back.
)

// Next decides how a rollout goes on, and which nodes that is about. None has its turn before all have the files: what cannot arrive
// somewhere is refused before any worker is replaced. Why is the reason of a refusal.
func Next(r Rolling) (move Move, nodes []string, why string) {
	var turned, rest []Peer
	fetching, working := false, false
	for _, p := range r.Peers {
		switch {
		case p.Left || p.Down > Absence:
		case p.Unfit != "":
			return Refuse, []string{p.Name}, p.Unfit
		case p.Fetching:
			fetching = true
		case !slices.Contains(r.Turns, p.Name):
			rest = append(rest, p)
		case p.Failed:
			return Refuse, []string{p.Name}, p.Why
		case !p.Done && p.Down == 0 && p.Working > p.Limit:
			return Refuse, []string{p.Name}, fmt.Sprintf("not done after %s (%s)", p.Limit, p.Why)
		default:
			turned, working = append(turned, p), working || !p.Done
		}
	}
	if !fetching && !working && len(rest) == 0 {
		return Finish, nil, ""
	}
	if nodes = nextWave(r, turned, rest); fetching || len(nodes) == 0 {
		return Wait, nil, ""
	}
	return Turn, nodes, ""
}

// nextWave chooses the nodes whose turn begins now, by name. The leader waits until the release has proved itself on all others: a broken
// release should not take down the server that watches the rollout. Nodes without workers prove nothing, and come after it.
func nextWave(r Rolling, turned, rest []Peer) (nodes []string) {
	slices.SortFunc(rest, func(a, b Peer) int {
		return cmp.Or(later(a.Wave == 0, b.Wave == 0), later(a.Name == r.Leader, b.Name == r.Leader), later(a.Temporary, b.Temporary),
			cmp.Compare(a.Name, b.Name))
	})
	var busyNodes, busyWorkers, proven, unproven int
	count := func(p Peer) {
		if p.Wave > 0 && !p.Done {
			busyNodes, busyWorkers = busyNodes+1, busyWorkers+p.Wave
		}
		if p.Wave > 0 && (p.Proven || p.Done) {
			proven++
		} else if p.Wave > 0 {
			unproven++
		}
	}
	for _, p := range turned {
		count(p)
	}
	for _, p := range rest {
		held := r.Hold > 0 && len(r.Turns)+len(nodes) >= r.Hold
		full := busyNodes > 0 && (busyNodes >= growth*proven || busyWorkers+p.Wave > r.Wave)
		if held || full || p.Down > 0 || unproven > 0 && (p.Wave == 0 || p.Name == r.Leader) { // one that is down may be back in a moment
			break
		}
		nodes = append(nodes, p.Name)
		count(Peer{Wave: p.Wave})
	}
	return nodes
}

// later orders what is false before what is true.
func later(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
