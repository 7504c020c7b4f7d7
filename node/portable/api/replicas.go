package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// ReplicaSet records the servers that share the PostgreSQL, or one Redis. It is the zero value if there are none.
type ReplicaSet struct {
	Name     string `json:"name"`     // Patroni's scope, or the name that the Sentinels know
	Cluster  string `json:"cluster"`  // foreign after the restore of a snapshot
	Revision int    `json:"revision"` // counts the changes by operators
	// Members has one entry while "db replicate -undo" runs, and otherwise three.
	Members   []ReplicaMember `json:"members"`
	Primary   string          `json:"primary"`   // the node that was last seen in that role
	Timeline  int             `json:"timeline"`  // or the Sentinels' epoch
	Authority string          `json:"authority"` // certificate and key as PEM
	UsesV2    bool            `json:"uses_v2"`   // of etcd's API
	// Parameters are the first primary's values of the settings that all members need.
	Parameters map[string]string `json:"parameters"`
}

// ReplicaMember is a server of a ReplicaSet.
type ReplicaMember struct {
	Node string     `json:"node"`
	Name string     `json:"name"` // in Patroni and etcd; a replacement never has the same
	IP   netip.Addr `json:"ip"`
}

// Addr returns the address of one of the member's ports.
func (m ReplicaMember) Addr(port uint16) string { return netip.AddrPortFrom(m.IP, port).String() }

// Find returns the member on a node, or the zero value.
func (s ReplicaSet) Find(node string) ReplicaMember {
	for _, m := range s.Members {
		if m.Node == node {
			return m
		}
	}
	return ReplicaMember{}
}

// Has reports whether a node is a member.
func (s ReplicaSet) Has(node string) bool { return s.Find(node).Name != "" }

// ListNodes returns the members' nodes, sorted.
func (s ReplicaSet) ListNodes() (nodes []string) {
	for _, m := range s.Members {
		nodes = append(nodes, m.Node)
	}
	slices.Sort(nodes)
	return nodes
}

// LocalReplica is what a node has last seen of its own member.
type LocalReplica struct {
	IsRunning     bool              `json:"running"` // the instance answers
	IsPrimary     bool              `json:"primary"`
	IsSynchronous bool              `json:"synchronous"`        // it may be promoted
	IsStalled     bool              `json:"stalled"`            // its commits wait for a standby that is not connected
	IsOutdated    bool              `json:"outdated,omitempty"` // its program was updated, and it has not restarted yet
	Timeline      int               `json:"timeline"`
	Lags          map[string]uint64 `json:"lags"` // of the standbys that follow it, by ReplicaMember.Name
	Problem       string            `json:"problem"`
	IsFull        bool              `json:"full,omitempty"` // that is its only problem
	// Blocked has, by node, the first port of another member that it does not reach.
	Blocked map[string]uint16 `json:"blocked,omitempty"`
}

// FindReplica returns what a server says of its member of a Redis, or with "" of PostgreSQL. A server without one has a problem.
func (l LocalInsights) FindReplica(app string) LocalReplica {
	if app == "" && l.Replica != nil {
		return *l.Replica
	}
	r, isReported := l.RedisReplicas[app]
	if !isReported {
		return LocalReplica{Problem: "the node does not answer"}
	}
	return r
}

// Replication is the state of the PostgreSQL, or of one Redis, after `db replicate`.
type Replication struct {
	App      string    `json:"app,omitempty"`     // the service of a Redis
	Primary  string    `json:"primary"`           // its server; empty while there is none
	Survives bool      `json:"survives"`          // any one more server may fail
	Members  []Replica `json:"members"`           // sorted by node
	Verdict  string    `json:"verdict,omitempty"` // continues a sentence about it
}

// Name is for messages.
func (r *Replication) Name() string { return cmp.Or(r.App, "PostgreSQL") }

// Judge returns the Verdict.
func (r *Replication) Judge() string {
	switch {
	case r.Survives:
		return "survives the loss of any server"
	case r.Primary == "":
		return "has no primary"
	}
	return "would not survive one more failure"
}

// Replica is one server of a replicated database.
type Replica struct {
	Node    string `json:"node"`
	Role    string `json:"role"`              // `primary`, `standby`, `waiting` for a primary to follow, or `down`
	Lag     uint64 `json:"lag_bytes"`         // the changes that a standby has yet to apply
	Problem string `json:"problem,omitempty"` // why it could not help in a failover
	Misses  string `json:"misses,omitempty"`  // the member that it does not reach, if that is its problem
	IsFull  bool   `json:"full,omitempty"`    // its only problem is a full disk
}

// Values of Replica.Role.
const (
	ReplicaPrimary = "primary"
	ReplicaStandby = "standby"
	ReplicaWaiting = "waiting"
	ReplicaDown    = "down"
)

// Has reports whether a node is a member. r may be nil.
func (r *Replication) Has(node string) bool {
	return r != nil && slices.ContainsFunc(r.Members, func(m Replica) bool { return m.Node == node })
}

// HasProblem reports whether a node is a member that could not help in a failover. r may be nil.
func (r *Replication) HasProblem(node string) bool {
	return r != nil && slices.ContainsFunc(r.Members, func(m Replica) bool {
		return (m.Node == node &&
			m.Problem != "" &&
			(m.Misses == "" || m.Role == ReplicaWaiting)) ||
			m.Misses == node
	})
}

// DescribeProblems returns the problems of all members but one, which may be "".
func (r *Replication) DescribeProblems(except string) string {
	var parts []string
	for _, m := range r.Members {
		if m.Problem != "" && m.Node != except {
			parts = append(parts, fmt.Sprintf("on %s, %s", m.Node, m.Problem))
		}
	}
	return strings.Join(parts, "; ")
}

// CheckSpare returns an error if the database cannot do without a server that is still part of it. r may be nil.
func (r *Replication) CheckSpare(node string) error {
	if !r.Has(node) {
		return nil
	}
	// Disks of one size fill together, and the way out is to replace them one by one.
	isFull := slices.ContainsFunc(r.Members, func(m Replica) bool { return m.Node == node && m.IsFull })
	isNeeded := slices.ContainsFunc(r.Members, func(m Replica) bool {
		return m.Node != node &&
			m.Problem != "" &&
			m.Misses != node &&
			(!isFull || !m.IsFull)
	})
	if len(r.Members) > 1 && !isNeeded {
		return nil
	}
	return fmt.Errorf("%s cannot do without %s, because %s; repair that first, with no further flags: meshnode db replicate",
		r.Name(), node, cmp.Or(r.DescribeProblems(node), "it has no standby"))
}

// ListReplications returns those of PostgreSQL and of each Redis.
func (s Status) ListReplications() []*Replication {
	if s.Replication == nil {
		return s.RedisReplication
	}
	return append([]*Replication{s.Replication}, s.RedisReplication...)
}

// FindReplication returns that of a Redis, or with "" of PostgreSQL. It is nil if there is none.
func (s Status) FindReplication(app string) *Replication {
	for _, r := range s.ListReplications() {
		if r.App == app {
			return r
		}
	}
	return nil
}

// CheckSpare returns an error for each replicated database that cannot do without a server.
func (s Status) CheckSpare(node string) (err error) {
	for _, r := range s.ListReplications() {
		err = errors.Join(err, r.CheckSpare(node))
	}
	return err
}
