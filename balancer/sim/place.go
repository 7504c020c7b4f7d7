package sim

import (
	"time"

	"meshnode/balancer"
)

// answerLimit is how long a peer may take to answer, as in package tcp.
const answerLimit = 250 * time.Millisecond

const app = "app"

// mesh places with the shipped code.
type mesh struct {
	s     *world
	epoch time.Time
	nodes []*node
	hosts *balancer.Hosts // nil unless only some nodes have workers
}

// node is a node of the mesh.
type node struct {
	bal    *balancer.Balancer
	picker *balancer.Picker
	ids    map[string]int // workers by ID
	streams
}

// Mesh runs a cell with the shipped code, under its settings.
func Mesh(c Cell, seed uint64) Figures {
	f, _ := meshWorld(c, seed)
	return f
}

func meshWorld(c Cell, seed uint64) (Figures, *world) {
	if c.Set == (balancer.Settings{}) {
		c.Set = balancer.DefaultSettings()
	}
	s := newWorld(&c, seed)
	m := &mesh{s: s, epoch: time.Unix(1000, 0)}
	s.place, m.hosts = m, listHosts(&c)
	for i := range c.Nodes {
		m.nodes = append(m.nodes, m.newNode(i))
	}
	for i := range m.nodes {
		m.widen(i, 1)
		s.after(c.Age*time.Duration(i)/time.Duration(c.Nodes), event{kind: report, n: i})
	}
	s.run()
	out := s.figures.result()
	for _, n := range m.nodes {
		if k := n.bal.Counts(); k.Taken != k.Returned && c.Faults.Crash == 0 {
			out.Claims = false
		}
	}
	return out, s
}

func listHosts(c *Cell) *balancer.Hosts {
	if c.Hosts == 0 {
		return nil
	}
	var list []balancer.Host
	for i := range c.Hosts {
		list = append(list, balancer.Host{Name: name(i), Workers: c.Workers})
	}
	return balancer.NewHosts(list, len(list) > sampleSize)
}

func (m *mesh) newNode(i int) *node {
	n := &node{bal: balancer.New(name(i)), ids: make(map[string]int)}
	n.picker = n.bal.Picker(app)
	n.picker.Configure(m.s.cell.Set)
	var ws []balancer.Worker
	for w := range m.s.cell.Workers {
		id := name(i) + "/" + name(w)
		n.ids[id] = (i*m.s.cell.Workers + w) / m.s.cell.pooled()
		ws = append(ws, balancer.Worker{ID: id})
	}
	if i < m.s.cell.hosts() {
		n.picker.SetWorkers(ws)
	}
	n.picker.SetHosts(m.hosts)
	n.streams = newStreams()
	return n
}

func (m *mesh) clock() time.Time { return m.epoch.Add(m.s.now) }

func (m *mesh) arrive(c *conn) {
	c.attempt.ArrivedAt, c.attempt.Deadline = m.clock(), m.clock().Add(balancer.ReadyTimeout)
	m.pick(c)
}

// pick places a connection at its door.
func (m *mesh) pick(c *conn) {
	n := m.nodes[c.door]
	step := n.picker.Next(&c.attempt, waker{m, c}, balancer.PickInfo{Now: m.clock(), Rand: m.s.rnd.Uint64()})
	c.looks++
	switch r := step.Claim; {
	case step.ShouldWait():
		m.s.after(step.Until.Sub(m.clock()), event{kind: look, n: c.looks, conn: c, ver: c.ver})
	case step.Err != nil:
		m.s.lose(c)
	case r.Target.Kind == balancer.KindWorker:
		c.claims.out = r
		r.Taken()
		m.s.take(n.ids[r.Target.ID], c)
	default:
		c.claims.out = r
		m.s.after(m.s.cell.hop(), event{kind: reach, n: index(r.Target.ID), conn: c})
	}
}

// waker has a waiting connection look again.
type waker struct {
	m *mesh
	c *conn
}

// WakeFunc implements balancer.Client.
func (w waker) WakeFunc() func() {
	return func() { w.m.s.after(0, event{kind: look, n: w.c.looks, conn: w.c, ver: w.c.ver}) }
}

// IsWorkerComing implements balancer.Client.
func (waker) IsWorkerComing() bool { return false }

func (m *mesh) handle(e event) {
	switch e.kind {
	case reach:
		m.reach(e)
	case answer:
		c := e.conn
		c.claims.out.Done(balancer.DoneInfo{Now: m.clock()})
		if !c.lost {
			m.s.done(c)
		}
	case refused, silent:
		c := e.conn
		c.attempt.Tried = append(c.attempt.Tried, c.claims.out.Target.ID)
		c.claims.out.Done(balancer.DoneInfo{Now: m.clock(), Refused: e.kind == refused, Failed: e.kind == silent})
		m.pick(c)
	case look:
		if c := e.conn; c.ver == e.ver && c.looks == e.n {
			m.pick(c)
		}
	case report:
		m.report(e.n)
	}
}

// reach is the arrival of a forward at its peer.
func (m *mesh) reach(e event) {
	c := e.conn
	if e.n == m.s.dead {
		m.s.after(answerLimit-m.s.cell.hop(), event{kind: silent, conn: c})
		return
	}
	n := m.nodes[e.n]
	in, err := n.picker.Pick(balancer.PickInfo{Now: m.clock(), Rand: m.s.rnd.Uint64(), LocalOnly: true})
	if err != nil {
		m.s.figures.Refused++
		m.s.after(m.s.cell.hop(), event{kind: refused, conn: c})
		return
	}
	m.s.figures.forwarded++
	c.claims.out.Taken()
	in.Taken()
	c.claims.in = in
	m.s.take(n.ids[in.Target.ID], c)
}

// over is the end of a connection on its worker.
func (m *mesh) over(c *conn) {
	d := balancer.DoneInfo{Now: m.clock()}
	if c.claims.in != (balancer.PickResult{}) {
		c.claims.in.Done(d)
	}
	m.handle(event{kind: answer, conn: c})
}

// lost gives the claim on a dead peer back: its kernel, or the one beside it, has reset the connection.
func (m *mesh) lost(c *conn) {
	if c.door != m.s.dead {
		c.claims.out.Done(balancer.DoneInfo{Now: m.clock()})
	}
}

func (m *mesh) fault(back bool) {
	last := m.s.cell.Nodes - 1
	if back {
		by := m.nodes[last].by
		m.nodes[last] = m.newNode(last)
		m.nodes[last].by = by
		m.widen(last, 1)
		m.s.after(0, event{kind: report, n: last})
		return
	}
	m.s.after(m.s.cell.Faults.Noticed, event{kind: report, n: last}) // that it does not report any more
}
