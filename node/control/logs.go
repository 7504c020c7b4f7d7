package control

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/supervisor"
)

// Times of following a log over the cluster.
const (
	pastTime   = 5 * time.Second       // how long nodes may be silent before their past is given up
	lookAround = 2 * time.Second       // between two looks at who is there
	pause      = 50 * time.Millisecond // between two looks at lines held back
)

// sourceLines is how many lines of one node wait to be merged. More wait in its connection, and then in the node itself, which drops them.
const sourceLines = 256

// output is what workers print, and what is done to them without a change of the configuration.
type output struct {
	cluster *cluster.View
	keys    *join.Keyring
	plane   *dataplane.Plane
	sup     *supervisor.Supervisor
	log     hclog.Logger
}

func (c *output) routes() []api.Route {
	return []api.Route{api.OpLogs.Handle(c.logs), api.OpSendOrder.Handle(c.tend)}
}

// logs reads the output of workers over the whole cluster: first the past of all nodes in time order, then what comes, nearly so.
func (c *output) logs(ctx context.Context, q api.LogQuery, emit func(api.LogLine) error) error {
	for _, app := range q.Apps {
		if err := checkAppExists(c.cluster.State(), app); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	t := &tailing{c: c, q: q, emit: emit, in: make(chan arrival, sourceLines), from: make(map[string]bool), named: make(map[string]bool)}
	t.previewed, t.dropped = make(map[string]bool), make(map[string]uint64)
	defer t.wg.Wait()
	defer cancel()
	if err := t.past(ctx); err != nil || !q.Follow {
		return err
	}
	return t.follow(ctx)
}

// arrival is what a node has sent.
type arrival struct {
	node string
	line api.LogLine
	over bool // the node sends no more
	err  error
}

// tailing is one reader of the whole cluster's logs. Its goroutine owns all; each node is read by one of its own.
type tailing struct {
	c     *output
	q     api.LogQuery
	emit  func(api.LogLine) error
	in    chan arrival
	wg    sync.WaitGroup
	from  map[string]bool // nodes that are being read; true while their past is
	named map[string]bool // nodes that were called unreachable
	lines []api.LogLine   // the past
	cut   time.Time       // the latest time up to which a node may have left out lines of its past
	held  heldBack

	previewed map[string]bool   // nodes of which a match was shown early
	dropped   map[string]uint64 // lines that found no room, by node
}

// look begins to read from every node that is not read yet. It names those that are gone.
func (t *tailing) look(ctx context.Context, q api.LogQuery) error {
	for name, m := range t.c.cluster.Members() {
		if _, reading := t.from[name]; reading || t.q.Node != "" && t.q.Node != name || m.IsGone() {
			continue
		}
		var read source = t.c.handleLocalLogs
		if name != t.c.cluster.Node {
			if !m.Status.Up() {
				if err := t.unreachable(name, "its status is "+string(m.Status)); err != nil {
					return err
				}
				continue
			}
			read = func(ctx context.Context, q api.LogQuery, emit func(api.LogLine) error) error {
				return t.c.cluster.Client(m).ReadLines(ctx, api.OpLocalLogs, q, emit)
			}
		}
		t.from[name] = true
		t.wg.Go(func() {
			err := read(ctx, q, func(l api.LogLine) error { return t.send(ctx, arrival{node: name, line: l}) })
			_ = t.send(ctx, arrival{node: name, over: true, err: err}) // nobody listens any more
		})
	}
	return nil
}

func (t *tailing) send(ctx context.Context, a arrival) error {
	select {
	case t.in <- a:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *tailing) unreachable(node, why string) error {
	if t.named[node] {
		return nil
	}
	t.named[node] = true
	return t.emit(api.LogLine{Time: time.Now().UTC(), Node: node, Kind: api.KindUnreachable, Text: why})
}

// past emits what was written before, of all nodes.
func (t *tailing) past(ctx context.Context) error {
	if m, isMember := t.c.cluster.Members()[t.q.Node]; t.q.Node != "" && (!isMember || m.IsGone()) {
		return t.unreachable(t.q.Node, "it has left the cluster")
	}
	asked := t.q
	asked.Progress = true // it tells a node that searches from one that hangs
	if err := t.look(ctx, asked); err != nil {
		return err
	}
	late := time.NewTimer(pastTime)
	defer late.Stop()
	for t.waiting() {
		select {
		case a := <-t.in:
			searches := t.from[a.node]
			if err := t.arrived(a); err != nil {
				return err
			}
			if searches {
				late.Reset(pastTime)
			}
		case <-late.C:
			for _, name := range t.silent() {
				if err := t.unreachable(name, "it does not answer"); err != nil {
					return err
				}
			}
			return t.tell()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return t.tell()
}

// tell emits the newest lines of the past.
func (t *tailing) tell() error {
	slices.SortStableFunc(t.lines, func(a, b api.LogLine) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Node, b.Node)) })
	shown := t.lines[max(0, len(t.lines)-t.q.Lines):]
	if cut := t.findCut(shown); !cut.IsZero() {
		shown = slices.Insert(shown, 0, api.LogLine{Time: cut, Node: t.q.Node, Kind: api.KindCut})
	}
	for _, l := range shown {
		if err := t.emit(l); err != nil {
			return err
		}
	}
	t.lines = nil
	return nil
}

// findCut returns the time up to which wanted lines may be missing, or zero. A query for the most lines allowed wants all.
func (t *tailing) findCut(shown []api.LogLine) time.Time {
	switch {
	case !t.q.MarksCut || len(shown) == 0:
		return time.Time{}
	case len(shown) < t.q.Lines || t.cut.After(shown[0].Time):
		return t.cut
	case t.q.Lines == api.MaxLogLines:
		return shown[0].Time
	}
	return time.Time{}
}

func (t *tailing) silent() (out []string) {
	for name, past := range t.from {
		if past {
			out = append(out, name)
		}
	}
	return out
}

// waiting reports whether the past of a node is not all here.
func (t *tailing) waiting() bool { return len(t.silent()) > 0 }

// arrived sorts in what a node has sent.
func (t *tailing) arrived(a arrival) error {
	switch {
	case a.over:
		delete(t.from, a.node)
		if a.err != nil {
			return t.unreachable(a.node, a.err.Error())
		}
	case a.line.Kind == api.KindProgress || a.line.Kind == api.KindPreview:
		return t.report(a.line)
	case a.line.Kind == api.KindCut:
		if a.line.Time.After(t.cut) {
			t.cut = a.line.Time
		}
	case a.line.Kind == api.KindNow:
		t.from[a.node] = false
		delete(t.named, a.node)
	case t.from[a.node] && a.line.Kind == "":
		t.lines = append(t.lines, a.line)
	case t.held.lines.Len() >= api.MaxLogLines && t.waiting(): // new lines of one node, while another node searches
		t.dropped[a.node] += max(a.line.Dropped, 1)
	default:
		t.held.push(a.line, time.Now())
	}
	return nil
}

// report passes the progress of a search on. It also previews the newest match of each node that has finished, which
// would otherwise wait for the slowest node.
func (t *tailing) report(line api.LogLine) error {
	if !t.q.Progress {
		return nil
	}
	t.previewed[line.Node] = t.previewed[line.Node] || line.Kind == api.KindPreview
	for _, l := range slices.Backward(t.lines) {
		if t.q.Grep == "" || t.from[l.Node] || t.previewed[l.Node] {
			continue
		}
		t.previewed[l.Node], l.Kind = true, api.KindPreview
		if err := t.emit(l); err != nil {
			return err
		}
	}
	return t.emit(line)
}

// follow emits what comes, each line held back for a moment so that those of other nodes can be put before it.
func (t *tailing) follow(ctx context.Context) error {
	for node, lines := range t.dropped {
		t.held.push(api.LogLine{Time: time.Now().UTC(), Node: node, Kind: api.KindDropped, Dropped: lines}, time.Now())
	}
	again := t.q
	again.Lines = 0
	around := time.NewTicker(lookAround)
	defer around.Stop()
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		select {
		case a := <-t.in:
			if err := t.arrived(a); err != nil {
				return err
			}
			if t.held.room() {
				continue
			}
		case <-tick.C:
		case <-around.C:
			if err := t.look(ctx, again); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		hold := holdTime
		if len(t.from) <= 1 { // there is nobody to wait for
			hold = 0
		}
		late := t.lines // of a node whose past came too late
		t.lines = nil
		for _, l := range append(late, t.held.due(time.Now(), hold)...) {
			if err := t.emit(l); err != nil {
				return err
			}
		}
	}
}

// source reads the lines of one node.
type source func(ctx context.Context, q api.LogQuery, emit func(api.LogLine) error) error

// tend carries out an order on every node.
func (c *output) tend(ctx context.Context, r api.Request, o api.Order) ([]api.OrderAnswer, error) {
	if err := checkAppExists(c.cluster.State(), o.App); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, pastTime)
	defer cancel()
	var out []api.OrderAnswer
	for _, a := range cluster.FanOut(ctx, c.cluster, c.cluster.ExpectedPeers(),
		func(ctx context.Context) (api.None, error) { return c.handleLocalCommand(ctx, r, o) },
		func(ctx context.Context, peer *api.Client) (api.None, error) {
			return api.Ask(ctx, peer, api.OpLocalOrder, o, o.What)
		}) {
		x := api.OrderAnswer{Node: a.Node}
		if a.Err != nil {
			x.Error = a.Err.Error()
		}
		out = append(out, x)
	}
	return out, nil
}

// Logs of apps that are gone from the configuration are kept for logsKept after their last line, and looked for every logsLook.
const (
	logsKept = 7 * 24 * time.Hour
	logsLook = time.Hour
)

// keepLogs removes what workers of apps printed that are long gone.
func (c *output) keepLogs(ctx context.Context) {
	t := time.NewTicker(logsLook)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
		state := c.cluster.State()
		if state.ID == "" {
			continue
		}
		gone, err := c.sup.RemoveOldLogs(logsKept, state.Apps.Has)
		if err != nil {
			c.log.Warn("old logs cannot be removed", "err", err)
		}
		for _, app := range gone {
			c.log.Info("logs of a deleted app removed", "app", app)
		}
	}
}
