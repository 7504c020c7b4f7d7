package random

import (
	"fmt"
	"maps"
	"slices"
)

// standing is what a server should be.
type standing int

const (
	out  standing = iota // it has left, or has never joined
	down                 // it is a member whose processes do not run
	up
)

// state is what the steps so far should have led to.
type state struct {
	servers map[string]standing
	apps    map[string]app
	helped  bool // helped means that the temporary server runs.
	release int  // release is the number of the last version that was given out.
}

// app is what an app should be.
type app struct {
	version string // version is what its workers answer with.
	former  string // former is the version that a rollback leads to.
	workers int    // workers is the number of workers on each server, or with total in the cluster (count).
	stopped bool
}

// most is the number of servers that there may be (count).
const most = 4

// begin is what every sequence begins with: three servers, and every feature in use.
func begin() *state {
	s := &state{servers: make(map[string]standing), apps: make(map[string]app)}
	for i := range most {
		s.servers[fmt.Sprintf("h%d", i+1)] = up
	}
	s.servers[fmt.Sprintf("h%d", most)] = out
	s.release = 1
	for _, f := range features() {
		s.apps[f.name] = app{version: s.version(), workers: f.workers}
	}
	return s
}

func (s *state) clone() *state {
	return &state{servers: maps.Clone(s.servers), apps: maps.Clone(s.apps), helped: s.helped, release: s.release}
}

func (s *state) version() string { return fmt.Sprintf("v%d", s.release) }

// are are the servers of a standing, in order.
func (s *state) are(want standing) []string {
	var out []string
	for name, is := range s.servers {
		if is == want {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

func (s *state) up() []string { return s.are(up) }

// running are the servers that are up, and the temporary one while it runs.
func (s *state) running() []string {
	if s.helped {
		return append(s.up(), temporary)
	}
	return s.up()
}

// whole reports whether all members run, so that one may be taken away.
func (s *state) whole() bool { return len(s.are(down)) == 0 && len(s.up()) >= 3 }

// serving are the apps that have workers, in order.
func (s *state) serving() []string {
	var out []string
	for _, f := range features() {
		if a, exists := s.apps[f.name]; exists && !a.stopped && (f.home == "" || s.servers[f.home] == up) {
			out = append(out, f.name)
		}
	}
	slices.Sort(out)
	return out
}

// change puts an app that was changed in the place of the former one.
func (s *state) change(name string, f func(a *app)) {
	a := s.apps[name]
	f(&a)
	s.apps[name] = a
}
