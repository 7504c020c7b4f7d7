package dataplane

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/node/portable/api/findings"

	"golang.org/x/sys/unix"

	"meshnode/balancer/web"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
)

// hungSpoken is how long a worker must accept nothing before status warns: one that works on a long request alone is nobody's concern.
const hungSpoken = time.Second

// hung lists the workers of an app, "" = of all, that accept nothing at this moment.
func (p *Plane) hung(app string) []api.HungWorker {
	found := p.Proxy.Hung()
	if len(found) == 0 {
		return nil
	}
	var out []api.HungWorker
	for _, s := range p.Supervisor.Status() {
		for _, h := range found {
			if s.Worker != h.Worker || app != "" && s.App != app {
				continue
			}
			x := api.HungWorker{App: s.App, Worker: fmt.Sprint(s.Slot), PID: s.ServingPID, For: h.For.Seconds(),
				Reason: "it accepts no connection, though some wait"}
			if procfs.Stopped(s.ServingPID) {
				x.Reason += ": its process is stopped"
			}
			out = append(out, x)
		}
	}
	return out
}

func (p *Plane) hasClients(w supervisor.Worker) bool {
	picker := p.Balancer.Lookup(w.App)
	return picker != nil && picker.Open(w.ID) > 0
}

// probeWorker does not take a stopped process for proof, because its children may accept.
func (p *Plane) probeWorker(w supervisor.Worker) { p.Proxy.ProbeWorker(w.App, w.ID) }

func (p *Plane) hungWarnings() []api.Warning {
	var out []api.Warning
	for _, h := range p.hung("") {
		if h.For < hungSpoken.Seconds() {
			continue
		}
		out = append(out, findings.WorkerHung.New(findings.App(h.App, p.cluster.Node), h.Worker,
			time.Duration(h.For*float64(time.Second)).Round(time.Second), h.Reason))
	}
	return out
}

// Programs that run well, and that their site cannot reach: clients get 503 or 502, and nothing else would say why.

const (
	muteSpoken  = time.Second     // how old a worker must be that is ready and listens nowhere before status warns
	greetAnswer = 2 * time.Second // how long one may take to answer a greeting of TLS
)

// greeting is the shortest one of a TLS client (RFC 5246, 7.4.1.2). Whoever speaks TLS answers it, if only with an alert.
func greeting() []byte {
	return slices.Concat([]byte{22, 3, 1, 0, 47, 1, 0, 0, 43, 3, 3}, make([]byte, 32), []byte{0, 0, 4, 0xc0, 0x2f, 0xc0, 0x2b, 1, 0})
}

// greeted are the workers that were asked whether they speak TLS, and whether they do.
type greeted struct {
	mu   sync.Mutex
	byID map[string]bool
}

// silent takes in that a worker has ended a connection without an answer. It is asked once whether it wants TLS.
func (q upstreamDialer) silent(to web.Endpoint) {
	g := &q.sites.tlsProbes
	g.mu.Lock()
	_, known := g.byID[to.Worker]
	if g.byID == nil {
		g.byID = make(map[string]bool)
	}
	for id := range g.byID {
		if _, lives := q.routes.taking(id); !lives {
			delete(g.byID, id)
		}
	}
	if !known {
		g.byID[to.Worker] = false
	}
	g.mu.Unlock()
	if !known {
		go func() {
			if q.speaksTLS(to) {
				g.mu.Lock()
				defer g.mu.Unlock()
				g.byID[to.Worker] = true
			}
		}()
	}
}

func (q upstreamDialer) speaksTLS(to web.Endpoint) bool {
	way, err := q.DialWorker(to, netip.AddrPortFrom(netip.IPv4Unspecified(), 0), true)
	if err != nil {
		return false
	}
	fd := way.Side.FD
	defer unix.Close(fd)
	answer := make([]byte, 1)
	for _, events := range []int16{unix.POLLOUT, unix.POLLIN} { // the connection may still be under way
		if n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: events}}, int(greetAnswer/time.Millisecond)); n != 1 || err != nil {
			return false
		}
		if events == unix.POLLOUT {
			if _, err := unix.Write(fd, greeting()); err != nil {
				return false
			}
		}
	}
	n, err := unix.Read(fd, answer)
	return err == nil && n == 1 && (answer[0] == 21 || answer[0] == 22) // an alert, or a part of the handshake
}

// unreached warns of workers that their site does not reach.
func (q upstreamDialer) unreached(scope api.Scope, now time.Time) []api.Warning {
	c := q.cluster.State()
	var out []api.Warning
	warn := func(worker string, kind findings.Kind) {
		w, ok := q.routes.taking(worker)
		if site := c.Apps.Get(w.App).Web; ok && len(site.Hosts)+len(site.Paths) > 0 {
			slot, _, _ := strings.Cut(worker, "#")
			out = append(out, kind.New(findings.App(w.App, q.cluster.Node), slot))
		}
	}
	for _, s := range Slots(q.plane.Supervisor, scope) {
		q.routes.mu.Lock()
		passes, ready := q.routes.ready[s.App][s.Worker]
		mute := ready && passes && !q.routes.listens(s.App, s.Worker)
		q.routes.mu.Unlock()
		if mute && now.Sub(s.StartedAt) > muteSpoken {
			warn(s.Worker, findings.WorkerWithoutPort)
		}
	}
	g := &q.sites.tlsProbes
	g.mu.Lock()
	var speak []string
	for id, tls := range g.byID {
		if tls {
			speak = append(speak, id)
		}
	}
	g.mu.Unlock()
	for _, id := range speak {
		warn(id, findings.WorkerSpeaksTLS)
	}
	slices.SortFunc(out, func(a, b api.Warning) int { return strings.Compare(a.What, b.What) })
	return out
}
