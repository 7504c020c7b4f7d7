package supervisor

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/supervisor/nodeipc"
)

// A Node.js worker's port may be held by another program, often the one that served the app before meshnode did. Whether the app then logs
// the error, exits or crashes, it serves no clients. The monitor polls the port and restarts the worker once it is free.

// trackDeniedPort records a listen call that failed with EADDRINUSE until the worker gets that TCP port, up to maxOwn calls per worker.
func (p *workerProcess) trackDeniedPort(q nodeipc.Query, reply nodeipc.Reply) {
	denied := reply.Errno == -int(syscall.EADDRINUSE)
	same := func(other nodeipc.Query) bool { return other.Key == q.Key }
	if q.UDP() || q.Port <= 0 || denied == slices.ContainsFunc(p.loadRecord().Denied, same) {
		return
	}
	p.updateRecord(func(w *workerRecord) {
		w.Denied = slices.DeleteFunc(slices.Clone(w.Denied), same)
		if denied && len(w.Denied) < maxOwn {
			w.Denied = append(w.Denied, q)
		}
	})
}

func (p *workerProcess) missingPort() (q nodeipc.Query, ok bool) {
	if p.hasListened() {
		return q, false
	}
	denied := p.loadRecord().Denied
	if len(denied) == 0 {
		return q, false
	}
	return denied[0], true
}

// isPortFree tests the port by briefly listening on the worker's behalf. The node opens the port at once, and clients queue there. The
// probe needs no listening socket for the worker, so it requests none (q.Own) and closes any that is returned (r.Share).
func (p *workerProcess) isPortFree(q nodeipc.Query) bool {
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

// checkHeldPorts restarts workers whose port has become free. It first waits one tick, because some apps try another port.
func (m *monitor) checkHeldPorts() {
	previous := m.withoutPort
	m.withoutPort = nil
	for _, sl := range m.slots.list() {
		p := sl.latest.Load()
		if p == nil {
			continue
		}
		if q, lacksPort := p.missingPort(); lacksPort {
			switch m.withoutPort = append(m.withoutPort, p); {
			case !slices.Contains(previous, p):
			case p.isPortFree(q):
				sl.offer(portFreeEvent{p.ID, fmt.Sprintf("port %d is free", q.Port)})
			default:
				sl.offer(portHeldEvent{p.ID})
			}
		}
	}
}

// DescribePortHolder tells the operator what holds a local port and how to free it. It scans all processes, so results are cached.
func (s *Supervisor) DescribePortHolder(port int) (holder, hint string) {
	s.holders.mu.Lock()
	defer s.holders.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.holders.byPort, func(_ int, h portHolder) bool { return now.Sub(h.cachedAt) > portHolderTTL })
	h, ok := s.holders.byPort[port]
	if !ok {
		if s.holders.byPort == nil {
			s.holders.byPort = make(map[int]portHolder)
		}
		if h.name, h.hint = identifyPortHolder(port); h.name == anotherApp && s.o.Owner != nil {
			if app, ok := s.o.Owner(port); ok && app == "" {
				h.name, h.hint =
					"the sites of all apps", "have the program listen on the port in its variable PORT, and give the app its hosts"
			} else if ok {
				h.name, h.hint = "the app "+app, "give one of the two another port, or give each its hosts"
			}
		}
		h.cachedAt = now
		s.holders.byPort[port] = h
	}
	return h.name, h.hint
}

const portHolderTTL = 3 * time.Second

type portHolderCache struct {
	mu     sync.Mutex
	byPort map[int]portHolder
}

type portHolder struct {
	name, hint string
	cachedAt   time.Time
}

const anotherApp = "another app"

func identifyPortHolder(port int) (holder, hint string) {
	const suffix = ", and the app gets the port automatically"
	pid := procfs.FindListener(uint16(port))
	switch {
	case pid == 0:
		return "another program of this server", "stop that program" + suffix
	case pid == os.Getpid() || pid == os.Getppid():
		return anotherApp, "see: meshnode status"
	}
	command := readCommandLine(pid)
	holder = fmt.Sprintf("%s (process %d)", command, pid)
	if name, ok := findPM2Name(pid, command); ok {
		return holder + ", which PM2 runs", "pm2 stop " + name + suffix
	}
	return holder, "stop that program" + suffix
}

func (s *Supervisor) formatPortConflict(port int) string {
	holder, hint := s.DescribePortHolder(port)
	return fmt.Sprintf("port %d is held by %s; %s", port, holder, hint)
}

func mentionsAddrInUse(lines []string) bool {
	return slices.ContainsFunc(lines, func(line string) bool {
		return strings.Contains(strings.ToLower(line), "address already in use")
	})
}

const maxCommandBytes = 80

func readCommandLine(pid int) string {
	text := strings.TrimSpace(strings.Join(procfs.ReadCommandLine(pid), " "))
	if text == "" {
		return "another program"
	}
	return strings.ToValidUTF8(text[:min(len(text), maxCommandBytes)], "")
}

// findPM2Name returns the argument for "pm2 stop" if PM2 runs the process. In cluster mode the PM2 daemon itself holds the ports.
func findPM2Name(pid int, command string) (string, bool) {
	const title = "PM2 v"
	if strings.HasPrefix(command, title) {
		return "all", true
	}
	if !strings.HasPrefix(readCommandLine(procfs.Stat(pid).PPID), title) {
		return "", false
	}
	name, _ := procfs.ReadVariable(pid, "name") // unreadable for other users
	return cmp.Or(name, "all"), true
}
