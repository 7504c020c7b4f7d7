package dataplane

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer"
	"meshnode/balancer/tcp"
	"meshnode/balancer/udp"
	"meshnode/node/cluster"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/traffic/dataplane/primaries"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/store/spec"
)

// window is how many connections may be offered to a worker that it has not yet taken (count). A hand-off cannot be revoked, so this is
// also how many wait behind a worker that is blocked.
const window = 4

// routes tells the data path which workers there are, and answers their listen calls.
type routes struct {
	Balancer  *balancer.Balancer
	Proxy     *tcp.Server
	Datagrams *udp.Server
	cluster   *cluster.View
	callers   *callerRouter
	pages     *pageStores
	primaries *primaries.Board
	log       hclog.Logger

	folder  string // the data folder
	appBind string
	zone    string
	tags    map[string]string

	onReadyChange func()
	onStandby     func(w supervisor.Worker, reason string)
	carryOut      func(order) reply // in this process
	tell          func(order)       // this process and the previous ones

	learner   *learner
	shared    *sharedSockets
	inherited *keptSockets
	started   time.Time

	planning sync.Mutex // held while a plan for listeners is made and carried out

	mu          sync.Mutex
	ready       map[string]map[string]bool   // by app and worker ID: whether it takes sockets
	takes       map[string]supervisor.Worker // by ID: those that were ready once and live
	parts       map[string]parting           // peers that are about to stop
	listeners   map[listenKey]*listener
	listenCalls int
	shadowed    []string // services; see shadowed.go

	retire   func(supervisor.Worker) // closes what waits for requests to a worker
	learns   func(app string)        // has it known whether an app's requests are placed one by one
	isRouted func(app string) bool   // whether that is known
}

type listenKey struct{ app, key string }

// newRoutes needs the plane's engines and its learner.
func newRoutes(p *Plane, opts Options, pages *pageStores, shared tcp.Keep) *routes {
	return &routes{
		Balancer:      p.Balancer,
		Proxy:         p.Proxy,
		Datagrams:     p.Datagrams,
		cluster:       p.cluster,
		callers:       p.callers,
		pages:         pages,
		primaries:     opts.Primaries,
		log:           p.log,
		folder:        opts.Folder,
		appBind:       opts.Settings.AppBind,
		zone:          opts.Settings.Zone,
		tags:          opts.Settings.Tags,
		onReadyChange: opts.OnReadyChange,
		onStandby:     opts.OnStandby,
		carryOut:      p.carryOut,
		tell:          p.tell,
		learner:       p.learner,
		shared:        newSharedSockets(shared),
		inherited:     &keptSockets{},
		started:       time.Now(),
		ready:         make(map[string]map[string]bool),
		takes:         make(map[string]supervisor.Worker),
		parts:         make(map[string]parting),
		listeners:     make(map[listenKey]*listener),
		retire:        func(supervisor.Worker) {},
		learns:        func(string) {},
		isRouted:      func(string) bool { return true },
	}
}

// Route implements supervisor.Router.
func (r *routes) Route(w supervisor.Worker) {
	if w.Mode == supervisor.ModePort && !w.Serves {
		return
	}
	for _, addr := range w.Uncaught { // it serves in mode port, so that we can open what its app would have bound itself
		r.learner.learnAddr(w.App, addr, "")
	}
	r.shared.restoreLinks(w) // it may have been out for a moment only
	r.Proxy.Workers.Set(w.ID, newProxyWorker(w))
	if w.Adopted && w.Channel != nil {
		pids := procfs.ListTree(w.PID)
		if w.Reports { // the worker itself tells which connections it has
			pids = pids[1:]
		}
		if err := r.Proxy.Recover(w.App, w.ID, procfs.ListSocketInodes(pids...)); err != nil {
			r.log.Warn("connections that a worker has are not counted", "worker", w.ID, "err", err)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ready[w.App] == nil {
		r.ready[w.App] = make(map[string]bool)
	}
	r.ready[w.App][w.ID] = w.Channel != nil
	r.takes[w.ID] = w
	r.publish(w.App)
	r.onReadyChange()
}

// Unroute implements supervisor.Router.
func (r *routes) Unroute(w supervisor.Worker) {
	r.shared.backUpLinks(w)
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.ready[w.App][w.ID]; ok {
		delete(r.ready[w.App], w.ID)
		r.publish(w.App)
		r.Datagrams.Leave(w.ID)
		r.retire(w)
		r.onReadyChange()
	}
}

// parting is when workers were last told that a peer stops, and how many connections that had passed on by then.
type parting struct {
	passed uint64
	told   time.Time
}

// part follows whether a peer is about to stop, and how many connections it has passed on so far. Once it is, workers have the clients leave that came
// by another server: those connections end with that one, and nobody else can ask for it. Clients of other servers come back at once. What waited at
// its door when it closed comes after that word, so they are told again; once a second in any case, for a connection that was counted may still be on its way.
func (r *routes) part(peer string, stops bool, passed uint64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !stops {
		delete(r.parts, peer)
		return
	}
	if before, told := r.parts[peer]; told && before.passed == passed && now.Sub(before.told) < time.Second {
		return
	}
	r.parts[peer] = parting{passed, now}
	for id, w := range r.takes {
		if w.Channel == nil {
			continue
		}
		if err := w.Channel.Part(); err != nil {
			r.log.Debug("a worker cannot be told that a peer stops", "worker", id, "peer", peer, "err", err)
		}
	}
}

// publish gives the balancer an app's ready workers. The lock is held, so that publications keep their order.
func (r *routes) publish(app string) {
	out := make([]balancer.Worker, 0, len(r.ready[app]))
	for id, passes := range r.ready[app] {
		if (!passes || r.listens(app, id)) && !r.isHeldBack(app) {
			slot, _, _ := strings.Cut(id, "#") // the same for whoever comes after it
			out = append(out, balancer.Worker{ID: id, Name: slot, Window: window, Release: r.takes[id].Release,
				LastResort: r.takes[id].IsLastResort()})
		}
	}
	r.Balancer.Picker(app).SetWorkers(out)
	r.pages.setWorkers(app, out)
	r.publishDatagrams(app)
	r.Proxy.Listeners.Steer(app)
}

// listens reports whether a Node worker listens on anything: one that closed its servers is given nothing more. The lock is held.
func (r *routes) listens(app, worker string) bool {
	for k, l := range r.listeners {
		if k.app == app && l.hasWorker(worker) {
			return true
		}
	}
	return false
}

// Ended implements supervisor.Router.
func (r *routes) Ended(w supervisor.Worker) {
	r.Proxy.Workers.Remove(w.ID)
	if p := r.Balancer.Lookup(w.App); p != nil {
		p.Ended(w.ID)
	}
	r.shared.ended(w.ID)
	r.shared.restoreLinks(w)
	r.Datagrams.UnshareAll(w.ID)
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, l := range r.listeners {
		if k.app == w.App {
			l.removeWorker(w.ID)
		}
		if l.requester == w.ID {
			l.requester = ""
		}
	}
	delete(r.takes, w.ID)
}

// Listen implements supervisor.Router.
func (r *routes) Listen(w supervisor.Worker, q nodeipc.Query) nodeipc.Reply {
	if q.Port == 0 && !q.FD {
		return r.listenEphemeral(q)
	}
	if q.UDP() || q.Port < 0 && !q.FD {
		return r.share(w, q)
	}
	if q.FD { // it is a number of the worker's own table
		r.log.Warn("a worker wants to listen in a way that is not supported", "worker", w.ID, "addr", q.Key)
		return nodeipc.Reply{Errno: -int(syscall.ENOTSUP)}
	}
	l, err := r.listenTCP(w, q)
	if err != nil {
		return nodeipc.Reply{Errno: -int(errno(err))}
	}
	addr := cmp.Or(l.bound.Addr(), netip.IPv4Unspecified())
	reply := nodeipc.Reply{Address: addr.String(), Port: q.Port, IPv6: addr.Is6(), Data: l.data}
	if l.bound.IsValid() {
		reply.Share = r.ownSocket(w, q)
	}
	return reply
}

// ownSocket is a listening socket for a worker that can take one, so that it accepts by itself while nobody has to steer; nil for others.
func (r *routes) ownSocket(w supervisor.Worker, q nodeipc.Query) *os.File {
	switch {
	case q.Own && r.callers.hasGuests(q.Port):
	case q.Own:
		return r.Proxy.Listeners.Share(w.App, q.Key, w.ID)
	case w.Adopted && w.Reports && (!r.Proxy.Rejoin(w.App, q.Key, w.ID) || r.callers.hasGuests(q.Port)):
		_ = w.Channel.Shut() // one that is gone accepts nothing
	}
	return nil
}

func total(of map[string]uint64) (n uint64) {
	for _, k := range of {
		n += k
	}
	return n
}

// load takes in what a worker reports.
func (r *routes) load(w supervisor.Worker, l nodeipc.Load) {
	p := r.Balancer.Lookup(w.App)
	if p == nil {
		return
	}
	p.SetDirect(w.ID, balancer.Direct{Open: l.Open, Taken: total(l.Taken), Timed: l.Timed, Spent: time.Duration(l.Spent * float64(time.Millisecond))}, time.Now())
	if l.Shut {
		r.Proxy.Listeners.UnshareAll(w.App, w.ID)
	}
	r.Proxy.Listeners.Heard(w.App, w.ID, tcp.Accepts{Taken: l.Taken, Held: l.Held})
}

// share answers with a socket that all workers of the app have in common.
func (r *routes) share(w supervisor.Worker, q nodeipc.Query) nodeipc.Reply {
	if q.Program {
		_ = w.User.Do(func() error {
			removeStaleSocket(q.Address)
			return nil
		})
		return nodeipc.Reply{Plain: true}
	}
	k := listenKey{w.App, q.Key}
	f, err := r.shared.take(k, w, q)
	if err == nil && q.UDP() && q.Port > 0 && !q.Reuse { // what is sent to many would come to each of several sockets
		f = r.ownDatagrams(w, k, f)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		if q.UDP() { // a path may be of one process only, with its number in it: there is no end to those
			r.ensureListener(k, "", 0).socketState = socketState{fault: err, wasRequested: true, requester: w.ID}
		}
		return nodeipc.Reply{Errno: -int(errno(err))}
	}
	if q.UDP() {
		r.ensureListener(k, "", 0).fault = nil
		if q.Port > 0 {
			r.learner.learnAddr(w.App, spec.DatagramAddress(net.JoinHostPort(q.Address, strconv.Itoa(q.Port))), "")
		}
		r.republish(w)
	}
	return nodeipc.Reply{Share: f}
}

// Unlisten implements supervisor.Router.
func (r *routes) Unlisten(w supervisor.Worker, key string) {
	r.shared.release(listenKey{w.App, key}, w.ID)
	r.Proxy.Listeners.Unshare(w.App, key, w.ID)
	r.Datagrams.Unshare(datagramsOf(w.App), key, w.ID)
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.listeners[listenKey{w.App, key}]
	if l != nil {
		l.removeWorker(w.ID)
	}
	r.republish(w)
}

// taking is a worker that is ready, or was and lives.
func (r *routes) taking(worker string) (supervisor.Worker, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w, ok := r.takes[worker]
	return w, ok
}

// republish follows a change of what a worker listens on. The lock is held.
func (r *routes) republish(w supervisor.Worker) {
	if _, ready := r.ready[w.App][w.ID]; ready {
		r.publish(w.App)
	}
}

// tidy forgets apps that are gone from the configuration and have no process left.
func (r *routes) tidy(alive func(app string) bool) (dropped bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for app, ids := range r.ready {
		if len(ids) == 0 && !alive(app) {
			delete(r.ready, app)
			r.Balancer.Drop(app)
			r.Balancer.Drop(datagramsOf(app))
			dropped = true
		}
	}
	return dropped
}

// faults lists the listeners that could not be opened.
func (r *routes) faults() map[listenKey]error {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make(map[listenKey]error)
	for k, l := range r.listeners {
		if l.fault != nil && k.app != loopbackApp {
			out[k] = l.fault
		}
	}
	return out
}

// errno is the number that a Node app is to see for a failed listen call.
func errno(err error) syscall.Errno {
	var e syscall.Errno
	if errors.As(err, &e) {
		return e
	}
	return syscall.EADDRNOTAVAIL
}

var _ supervisor.Router = (*routes)(nil)
