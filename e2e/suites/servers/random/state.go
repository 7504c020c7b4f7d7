package random

import (
	"fmt"
	"maps"
	"slices"
)

type serverState int

const (
	notMember serverState = iota // has left, or never joined
	down                         // a member whose processes are not running
	up
	removed // by force-leave, and still with its old data
)

// state is the expected state of the cluster after the steps so far.
type state struct {
	servers      map[string]serverState
	apps         map[string]app
	hasTemporary bool // the temporary server is running
	release      int  // number of the latest version
}

// app is the expected state of an app.
type app struct {
	version  string // reported by its workers
	previous string // version that a rollback restores
	workers  int    // per server, or in the cluster for a singleton
	stopped  bool
}

// maxServers does not count the temporary server.
const maxServers = 4

// initialState has three servers up and every feature in use.
func initialState() *state {
	s := &state{servers: make(map[string]serverState), apps: make(map[string]app)}
	for i := range maxServers {
		s.servers[fmt.Sprintf("h%d", i+1)] = up
	}
	s.servers[fmt.Sprintf("h%d", maxServers)] = notMember
	s.release = 1
	for _, f := range features() {
		s.apps[f.name] = app{version: s.version(), workers: f.workers}
	}
	return s
}

func (s *state) clone() *state {
	return &state{servers: maps.Clone(s.servers), apps: maps.Clone(s.apps), hasTemporary: s.hasTemporary, release: s.release}
}

func (s *state) version() string { return fmt.Sprintf("v%d", s.release) }

// serversIn returns the sorted names of the servers in the given state.
func (s *state) serversIn(want serverState) []string {
	var out []string
	for name, got := range s.servers {
		if got == want {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

func (s *state) up() []string { return s.serversIn(up) }

// running returns the servers that are up, including the temporary one.
func (s *state) running() []string {
	if s.hasTemporary {
		return append(s.up(), temporary)
	}
	return s.up()
}

func (s *state) canLoseServer() bool { return len(s.serversIn(down)) == 0 && len(s.up()) >= 3 }

// serving returns the sorted names of the apps that have workers.
func (s *state) serving() []string {
	var out []string
	for _, f := range features() {
		if a, exists := s.apps[f.name]; exists &&
			!a.stopped &&
			(f.pinnedTo == "" || s.servers[f.pinnedTo] == up) {
			out = append(out, f.name)
		}
	}
	slices.Sort(out)
	return out
}

func (s *state) updateApp(name string, f func(a *app)) {
	a := s.apps[name]
	f(&a)
	s.apps[name] = a
}
