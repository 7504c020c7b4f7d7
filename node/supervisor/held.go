package supervisor

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"meshnode/node/host/procfs"
	"meshnode/node/supervisor/nodeipc"
)

// A Node.js worker may find its port held by a program that is none of ours, most often the one that served before the move. Its app logs the error and goes
// on, ends in order, or crashes; all three serve nobody. So the port is watched, and the worker started again once it is free.

// noteDenial remembers a TCP port that the worker was refused, until it gets it.
func (p *workerProcess) noteDenial(q nodeipc.Query, reply nodeipc.Reply) {
	denied := reply.Errno == -int(syscall.EADDRINUSE)
	same := func(other nodeipc.Query) bool { return other.Key == q.Key }
	if q.UDP() || q.Port <= 0 || denied == slices.ContainsFunc(p.record().Denied, same) {
		return
	}
	p.note(func(w *workerRecord) {
		w.Denied = slices.DeleteFunc(slices.Clone(w.Denied), same)
		if denied && len(w.Denied) < maxOwn {
			w.Denied = append(w.Denied, q)
		}
	})
}

// stranded is the port that a worker which listens on nothing was not given.
func (p *workerProcess) stranded() (q nodeipc.Query, ok bool) {
	if p.listened() {
		return q, false
	}
	denied := p.record().Denied
	if len(denied) == 0 {
		return q, false
	}
	return denied[0], true
}

// freed reports whether the worker would be given the port now. For a moment it is said to listen on it: the node opens the port at once, and clients wait there.
func (p *workerProcess) freed(q nodeipc.Query) bool {
	w := p.Worker
	w.Adopted, q.Own = false, false
	r := p.sup.o.Router.Listen(w, q)
	if r.Share != nil {
		r.Share.Close()
	}
	if r.Errno != 0 {
		return false
	}
	p.sup.o.Router.Unlisten(w, q.Key)
	return true
}

// checkHeldPorts restarts the workers whose port is free now. It leaves each alone for one tick, because some apps try the next port.
func (m *monitor) checkHeldPorts() {
	before := m.withoutPort
	m.withoutPort = nil
	for _, sl := range m.slots.list() {
		p := sl.latest.Load()
		if p == nil {
			continue
		}
		if q, lacksPort := p.stranded(); lacksPort {
			switch m.withoutPort = append(m.withoutPort, p); {
			case !slices.Contains(before, p):
			case p.freed(q):
				sl.offer(portFreeEvent{p.ID, fmt.Sprintf("port %d is free", q.Port)})
			default:
				sl.offer(portHeldEvent{p.ID})
			}
		}
	}
}

// Holder says who holds a port of this server, and what to do about it. It looks through all processes, and remembers the answer for a moment.
func (s *Supervisor) Holder(port int) (who, remedy string) {
	s.holders.mu.Lock()
	defer s.holders.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.holders.said, func(_ int, h holder) bool { return now.Sub(h.at) > heldFor })
	h, ok := s.holders.said[port]
	if !ok {
		if s.holders.said == nil {
			s.holders.said = make(map[int]holder)
		}
		if h.who, h.remedy = whoHolds(port); h.who == anotherApp && s.o.Owner != nil {
			if app, ok := s.o.Owner(port); ok && app == "" {
				h.who, h.remedy = "the sites of all apps", "have the program listen on the port in its variable PORT, and give the app its hosts"
			} else if ok {
				h.who, h.remedy = "the app "+app, "give one of the two another port, or give each its hosts"
			}
		}
		h.at = now
		s.holders.said[port] = h
	}
	return h.who, h.remedy
}

// heldFor is how long the answer counts.
const heldFor = 3 * time.Second

// holders are the last answers of Holder, by port.
type holders struct {
	mu   sync.Mutex
	said map[int]holder
}

type holder struct {
	who, remedy string
	at          time.Time
}

// anotherApp is a holder whose name is not known.
const anotherApp = "another app"

func whoHolds(port int) (who, remedy string) {
	const then = ", and the app is served by itself"
	pid := holderOf(uint16(port))
	switch {
	case pid == 0:
		return "another program of this server", "stop that program" + then
	case pid == os.Getpid() || pid == os.Getppid():
		return anotherApp, "see: meshnode status"
	}
	command := commandOf(pid)
	who = fmt.Sprintf("%s (process %d)", command, pid)
	if name, ok := underPM2(pid, command); ok {
		return who + ", which PM2 runs", "pm2 stop " + name + then
	}
	return who, "stop that program" + then
}

// lacks says in words which port a worker was not given.
func (s *Supervisor) lacks(port int) string {
	who, remedy := s.Holder(port)
	return fmt.Sprintf("port %d is held by %s; %s", port, who, remedy)
}

// lacksPort reports whether a program says in its last lines that it was not given its port.
func lacksPort(lines []string) bool {
	return slices.ContainsFunc(lines, func(line string) bool {
		return strings.Contains(strings.ToLower(line), "address already in use")
	})
}

// holderOf is a process that listens on the port, 0 if none is found: those of other users cannot be seen into.
func holderOf(port uint16) int {
	inodes := make(map[string]bool)
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		raw, err := os.ReadFile(table)
		if err != nil {
			continue // without IPv6 there is no second one
		}
		for line := range strings.Lines(string(raw)) {
			f := strings.Fields(line)
			if len(f) < 10 || f[3] != "0A" {
				continue
			}
			if a, ok := procfs.Address(f[1]); ok && a.Port() == port {
				inodes["socket:["+f[9]+"]"] = true
			}
		}
	}
	if len(inodes) == 0 {
		return 0
	}
	// The node comes first: its workers have duplicates of its sockets, and are no programs that the operator should stop.
	own, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", os.Getpid()))
	all, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, fd := range append(own, all...) {
		if inodes[procfs.Link(fd)] {
			pid, _ := strconv.Atoi(strings.Split(fd, "/")[2])
			return pid
		}
	}
	return 0
}

// maxCommand bounds what is shown of a command line (bytes).
const maxCommand = 80

// commandOf is a process's command line, as much of it as tells which one it is.
func commandOf(pid int) string {
	raw, _ := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "cmdline")) // gone: it has no words any more
	text := strings.TrimSpace(strings.ReplaceAll(string(raw), "\x00", " "))
	if text == "" {
		return "another program"
	}
	return strings.ToValidUTF8(text[:min(len(text), maxCommand)], "")
}

// underPM2 tells by which name PM2 knows a process, if it is one of PM2's. In its cluster mode the ports are its own.
func underPM2(pid int, command string) (string, bool) {
	const title = "PM2 v"
	if strings.HasPrefix(command, title) {
		return "all", true
	}
	f := procfs.Stat(pid)
	if len(f) < 2 {
		return "", false
	}
	parent, err := strconv.Atoi(f[1])
	if err != nil || !strings.HasPrefix(commandOf(parent), title) {
		return "", false
	}
	env, _ := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "environ")) // another user's is not shown
	for entry := range strings.SplitSeq(string(env), "\x00") {
		if name, ok := strings.CutPrefix(entry, "name="); ok && name != "" {
			return name, true
		}
	}
	return "all", true
}
