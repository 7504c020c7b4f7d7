package cluster

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/store"
	"meshnode/store/spec"
)

// View is the cluster as this server sees it.
type View struct {
	Node    string        // Node is this server's name.
	ID      string        // ID is this server's unique ID.
	Version string        // Version is this server's meshnode version.
	Mux     *peerport.Mux // Mux multiplexes all streams between servers over one port.
	Store   *store.Store  // Store holds the replicated configuration; nil until opened.
	Gossip  *mesh.Mesh    // Gossip is nil until gossip has started.
	Logger  hclog.Logger
	// Draining is set when shutdown begins. The server then starts no new work, including leader work.
	Draining atomic.Bool
	// IsShutOut is set while the other servers have another cluster key. They replace it only after removing an absent server.
	IsShutOut atomic.Bool
	// TemporaryJoined is signalled when the first temporary (short-lived) server joins. It has a buffer of one, and may be nil.
	TemporaryJoined chan struct{}

	members atomic.Pointer[map[string]mesh.Member]
	clients clientPool
}

// State returns this server's copy of the cluster configuration.
func (v *View) State() *spec.Cluster { return v.Store.State() }

// Members returns the latest members by name, including this server. It returns nil before gossip has started.
func (v *View) Members() map[string]mesh.Member {
	if m := v.members.Load(); m != nil {
		return *m
	}
	return nil
}

// SetMembers publishes a new member list and takes ownership of the map.
func (v *View) SetMembers(members map[string]mesh.Member) {
	for name := range v.Members() {
		if _, ok := members[name]; !ok {
			v.clients.closeClient(name)
		}
	}
	hadTemporary := v.HasTemporary()
	if v.members.Store(&members); v.HasTemporary() && !hadTemporary {
		select {
		case v.TemporaryJoined <- struct{}{}:
		default:
		}
	}
}

// CountAlive returns the number of members that are up.
func (v *View) CountAlive() int {
	n := 0
	for _, m := range v.Members() {
		if m.Status.Up() {
			n++
		}
	}
	return n
}

// CountHosts returns the number of members that are up and may run an app.
func (v *View) CountHosts(app spec.App) (n int) {
	for _, m := range v.Members() {
		if m.Status.Up() && !m.NoWorkers && app.Placement.Allows(m.Name, m.Zone, m.Tags) {
			n++
		}
	}
	return n
}

// MemberByID returns the member with the given ID.
func (v *View) MemberByID(id string) (mesh.Member, bool) {
	for _, m := range v.Members() {
		if m.ID == id {
			return m, true
		}
	}
	return mesh.Member{}, false
}

// MemberAddr returns the current address of the member with the given ID.
func (v *View) MemberAddr(id string) (string, bool) {
	m, ok := v.MemberByID(id)
	return m.Addr, ok
}

// IsGivenUp reports whether `force-leave` or `recover` has removed a server. A local recovery counts even before it is committed.
func (v *View) IsGivenUp(id string) bool {
	r, err := v.Store.Recovered()
	return v.State().GaveUp(id) ||
		(err == nil && r != nil && slices.Contains(r.Lost, id))
}

// ForgottenID stands for the ID of a server that was removed after the cluster had forgotten it.
func ForgottenID(name string) string { return name + "-" }

// ServerName extracts the name from a server ID. This is the server's name at the time the ID was created.
func ServerName(id string) string { return id[:max(strings.LastIndexByte(id, '-'), 0)] }
