package supervisor

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"meshnode/node/host/processes/procfs"
)

// A worker in mode cluster that binds its ports past its channel is uncaught: a program that is no Node.js behind npm start, a Node.js
// without its NODE_OPTIONS. The first such worker of an app gets the port, the second ends because it is taken. That end is what
// is acted on here, in two steps: the app's workers start in mode port, each with a PORT of its own; and where one ends in that
// way again, because it ignores PORT, the worker that has the port stays, alone.

// Guess is what is supposed, or not known, of a Node worker's ports.
type Guess struct {
	Datagrams bool `json:"Datagrams"` // set in mode port where only datagrams reach the worker: it need not listen for connections.
	// Undecided: set in mode cluster while nobody knows whether the worker listens: living for Quiet is ready enough.
	Undecided bool     `json:"Undecided"`
	Clients   []string `json:"Clients"` // the app's client addresses, given and learned, in mode cluster: they are open here.
	// Uncaught: set by the supervisor where it starts the worker in mode port though mode cluster is asked for.
	Uncaught *Uncaught `json:"Uncaught"`
}

// collided takes in that a worker ended because a port that it binds by itself is taken. It reports whether the slot is to begin again at
// once, in another way.
func (s *slot) collided(p *workerProcess) bool {
	if p.retired == nil && p.startup.awaitsModePort.Load() {
		return true
	}
	if p.findLack() != "" { // its ports are known, so there is nothing to learn from a collision
		return false
	}
	said := inUse(p.tail())
	if p.retired != nil || p.exit.Code() == 0 || len(said) == 0 || p.startup.askedForPort.Load() {
		return false
	}
	if p.foundSitePortTaken(said) {
		s.portMove.Store(&portMove{release: p.spec.Release, uncaught: Uncaught{IsForeign: true, Slot: p.Slot}})
		return true
	}
	u, known := s.sup.uncaught.get(s.app)
	holder, addrs := s.holder(said)
	clients := slices.Concat(p.spec.Clients, s.sup.o.clients(s.app))
	switch fell := p.spec.Uncaught; {
	case !p.spec.asksCluster():
		return false
	case fell == nil && known && !u.Seen, fell != nil && !fell.Alone && u.Alone:
		return true // another slot has found out meanwhile
	case fell == nil && (len(addrs) > 0 || mentioned(said, clients)): // another server may have found out since
		found := Uncaught{Addrs: addrs, Taken: namedAddrs(said, clients), Slot: holder}
		s.sup.uncaught.set(s.app, found)
		s.log.Warn("the app listens by itself, so it runs in mode port", "addr", strings.Join(found.Wanted(), " "))
		return true
	case fell != nil && !fell.Alone && len(addrs) > 0:
		s.sup.uncaught.set(s.app, Uncaught{Addrs: addrs, Alone: true, Slot: holder})
		s.log.Warn("the app listens by itself and ignores PORT, so it runs with one worker", "addr", strings.Join(addrs, " "))
		return true
	}
	return false
}

// holder finds the worker of the app that listens by itself, and where: of its ports those that said names, if it names any of them. It goes by
// the marks of processes: whoever gives slots commands holds the lock on their table.
func (s *slot) holder(said []string) (int, []string) {
	slots := make(map[int][]int)
	for _, pid := range procfs.Marked([]byte(procfs.RunVariable+"="+s.sup.o.NodeID+"/"+s.app+"/"), nil) {
		if i, ok := slotOf(procfs.RunOf(pid), s.sup.o.NodeID+"/"+s.app); ok {
			slots[i] = append(slots[i], pid)
		}
	}
	for _, i := range slices.Sorted(maps.Keys(slots)) {
		all := s.sup.addrsOf(slots[i])
		if len(all) == 0 {
			continue
		}
		if named := namedAddrs(said, all); len(named) > 0 {
			all = named
		}
		return i, all
	}
	return 0, nil
}

// slotOf finds the slot in the mark of a process, "app/slot#start". It is read from its end: names of apps may hold all of these signs.
func slotOf(run, app string) (int, bool) {
	worker := run[:max(0, strings.LastIndexByte(run, '#'))]
	at := max(0, strings.LastIndexByte(worker, '/'))
	i, err := strconv.Atoi(strings.TrimPrefix(worker[at:], "/"))
	return i, err == nil && worker[:at] == app
}

// maxOwn bounds the addresses of an uncaught app (count); an app has no more than that.
const maxOwn = 16

// ownAddrs are the client addresses on which the processes of a run listen by themselves.
func (p *workerProcess) ownAddrs() []string {
	return p.sup.addrsOf(procfs.ListRun(p.marker))
}

func (s *Supervisor) addrsOf(pids []int) []string {
	found, err := procfs.Listening(pids)
	if err != nil {
		s.log.Warn("cannot see on which ports workers listen", "err", err)
		return nil
	}
	var out []string
	for _, a := range found {
		if c := clientAddr(a); !slices.Contains(out, c) && len(out) < maxOwn {
			out = append(out, c)
		}
	}
	return out
}

func clientAddr(a netip.AddrPort) string {
	if a.Addr().IsUnspecified() {
		return ":" + strconv.Itoa(int(a.Port()))
	}
	return a.String()
}

// see takes in that a worker which has not asked for a port listens by itself, where others can reach it.
func (p *workerProcess) see() {
	u, known := p.sup.uncaught.get(p.App)
	if known && !u.Seen || p.startup.askedForPort.Load() || p.findLack() != "" {
		return
	}
	addrs := slices.DeleteFunc(p.ownAddrs(), func(a string) bool {
		host, _, _ := net.SplitHostPort(a)
		ip, err := netip.ParseAddr(host)
		return err == nil && ip.IsLoopback()
	})
	switch {
	case len(addrs) > 0 && !known:
		p.sup.uncaught.set(p.App, Uncaught{Addrs: addrs, Seen: true, Slot: p.Slot})
	case len(addrs) == 0 && known && u.Slot == p.Slot: // the one before it listened, and this one does not
		p.sup.uncaught.forget(p.App)
	}
}

// caught takes in that the worker asks for a port as it should. One that was slow to do so may have been seen otherwise before.
func (p *workerProcess) caught() {
	if u, ok := p.sup.uncaught.get(p.App); !p.startup.askedForPort.Swap(true) && ok && u.Seen {
		p.sup.uncaught.forget(p.App)
	}
}

// inUse returns the lines of a worker's output which say that an address is taken.
func inUse(tail []string) []string {
	var out []string
	for _, line := range tail {
		low := strings.ToLower(line)
		if strings.Contains(low, "eaddrinuse") || strings.Contains(low, "address already in use") || strings.Contains(low, "address in use") {
			out = append(out, line)
		}
	}
	return out
}

// mentioned reports whether the lines may mean one of the addresses: they name it, or no port at all.
func mentioned(lines, addrs []string) bool {
	return slices.ContainsFunc(addrs, func(a string) bool { return mentions(lines, a) }) || len(addrs) > 0 && !slices.ContainsFunc(lines, namesPort)
}

// namedAddrs returns those of the addresses whose port the lines name, each once.
func namedAddrs(lines, addrs []string) []string {
	var named []string
	for _, addr := range addrs {
		if mentions(lines, addr) && !slices.Contains(named, addr) {
			named = append(named, addr)
		}
	}
	return named
}

// mentions reports whether a line names the port of an address.
func mentions(lines []string, addr string) bool {
	_, port, _ := net.SplitHostPort(addr)
	return slices.ContainsFunc(lines, func(l string) bool { return slices.Contains(portsIn(l), port) })
}

func namesPort(line string) bool { return len(portsIn(line)) > 0 }

// portsIn are the numbers that follow a colon.
func portsIn(line string) []string {
	var out []string
	for _, part := range strings.Split(line, ":")[1:] {
		if n := strings.TrimLeft(part, "0123456789"); n != part {
			out = append(out, part[:len(part)-len(n)])
		}
	}
	return out
}
