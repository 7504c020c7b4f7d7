package cluster

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/mesh/mux"
	"meshnode/node/api"
	"meshnode/store"
	"meshnode/store/spec"
)

// View is the cluster as this server sees it.
type View struct {
	Node    string       // Node is this server's name.
	ID      string       // ID is its identity.
	Version string       // Version is its release.
	Mux     *mux.Mux     // Mux is the peer port.
	Store   *store.Store // Store is the configuration; nil until it is open.
	Gossip  *mesh.Mesh   // Gossip is nil until there are members.
	Logger  hclog.Logger
	// Draining is true from the moment at which this server is about to stop: it starts and leads nothing new.
	Draining atomic.Bool
	// TemporaryJoined, which may be nil, has room for one signal that HasTemporary has become true.
	TemporaryJoined chan struct{}

	members atomic.Pointer[map[string]mesh.Member]
	clients clients
}

// State is the configuration as this server has it.
func (v *View) State() *spec.Cluster { return v.Store.State() }

// Members are all members by name, this server among them, as of the last change; nil before gossip is open.
func (v *View) Members() map[string]mesh.Member {
	if m := v.members.Load(); m != nil {
		return *m
	}
	return nil
}

// SetMembers publishes the members. The map is the view's from then on.
func (v *View) SetMembers(now map[string]mesh.Member) {
	for name := range v.Members() {
		if _, ok := now[name]; !ok {
			v.clients.drop(name)
		}
	}
	hadTemporary := v.HasTemporary()
	if v.members.Store(&now); v.HasTemporary() && !hadTemporary {
		select {
		case v.TemporaryJoined <- struct{}{}:
		default:
		}
	}
}

// Alive is the number of members that are up (count).
func (v *View) Alive() int {
	k := 0
	for _, m := range v.Members() {
		if m.Status.Up() {
			k++
		}
	}
	return k
}

// ByID is the member with that identity.
func (v *View) ByID(id string) (mesh.Member, bool) {
	for _, m := range v.Members() {
		if m.ID == id {
			return m, true
		}
	}
	return mesh.Member{}, false
}

// AddrOf is the present address of the member with that identity.
func (v *View) AddrOf(id string) (string, bool) {
	m, ok := v.ByID(id)
	return m.Addr, ok
}

// GaveUp reports whether the server with that identity was given up for good. What this server has just been told counts before it is agreed on.
func (v *View) GaveUp(id string) bool {
	r, err := v.Store.Recovered()
	return v.State().GaveUp(id) || err == nil && r != nil && slices.Contains(r.Lost, id)
}

// OneRelease refuses what an older release could not read in the configuration.
func (v *View) OneRelease() error {
	for name, m := range v.Members() {
		if m.Version != v.Version && !m.IsGone() {
			return api.Errorf(api.CodeConflict, "upgrade all servers first", "%s runs release %s, this server %s", name, m.Version, v.Version)
		}
	}
	return nil
}

// ServerName is the name in a server's identity: the one it had when that was made.
func ServerName(id string) string { return id[:max(strings.LastIndexByte(id, '-'), 0)] }
