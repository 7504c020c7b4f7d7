package api

import (
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/store/spec"
)

// Snapshot is the whole configuration at one index.
type Snapshot struct {
	Node    string `json:"node"` // who answered
	Cluster string `json:"cluster"`
	Index   uint64 `json:"index"`
	Current bool   `json:"current"` // a majority has just agreed that there is nothing newer; false = the last that this node knows of
	State   []byte `json:"state"`   // with length and checksum, as it stands on disk
}

// SnapshotKey is the random key of one encrypted snapshot.
type SnapshotKey struct {
	Key []byte `json:"key"` // in an answer, empty if the cluster key does not open it
}

// SealedSnapshotKey is a SnapshotKey under the cluster key, as a stanza in the header of age.
type SealedSnapshotKey struct {
	Type string   `json:"type"`
	Args []string `json:"args"`
	Body []byte   `json:"body"`
}

// RestoredRecords are parts of a snapshot that belong to no app.
type RestoredRecords struct {
	Secrets   map[string]spec.Secret   `json:"secrets,omitempty"`
	Operators map[string]spec.Operator `json:"operators,omitempty"`
	Sources   map[string]spec.Source   `json:"sources,omitempty"` // by project; these replace what the cluster has
}

// ResealRequest asks for the secrets of a snapshot as the present cluster key seals them. It changes nothing.
type ResealRequest struct {
	FormerKey string       `json:"former_key,omitempty"` // the cluster key of the snapshot's time, if it was another
	Texts     []SealedText `json:"texts"`
}

// SealedText is a secret variable of an app, or without App one of the secrets that the servers share.
type SealedText struct {
	App  string `json:"app,omitempty"`
	Name string `json:"name"`
	Text string `json:"text"` // in an answer, empty if no key opens it
}

func (r RestoredRecords) note(to *draft) {
	to.note("operators", strings.Join(slices.Sorted(maps.Keys(r.Operators)), ","))
}

// DrainRequest takes the workers off a server.
type DrainRequest struct {
	Undo bool `json:"undo"` // give it workers again
}

// RecoverRequest asks to go on without servers.
type RecoverRequest struct {
	Lost   []string `json:"lost"`    // names or identities of servers
	DryRun bool     `json:"dry_run"` // only say what would be done
}

// Recovery is a cluster that goes on without its majority.
type Recovery struct {
	Node    string       `json:"node"`    // the only voter at first; empty = there was no recovery
	Lost    []LostServer `json:"lost"`    // servers that were given up
	Others  []string     `json:"others"`  // nodes that answer and follow, sorted
	Voters  int          `json:"voters"`  // number of voters before the recovery
	Index   uint64       `json:"index"`   // configuration index that this node has
	Running bool         `json:"running"` // still in progress
	Error   string       `json:"error"`   // why it failed, else empty
}

// LostServer is a server that is given up.
type LostServer struct {
	Node string `json:"node"`
	ID   string `json:"id"`
	Addr string `json:"addr"`
}

// ServerState is what a node knows as a server of the configuration.
type ServerState struct {
	ID        string `json:"id"`
	Leader    string `json:"leader"` // identity of the one it follows, or is; empty = none
	Quorum    bool   `json:"quorum"`
	LastIndex uint64 `json:"last_index"` // of its log, agreed on or not
	LastTerm  uint64 `json:"last_term"`
	Term      uint64 `json:"term"`
}

// Diagnosis is what doctor has looked at.
type Diagnosis struct {
	Node   string  `json:"node"`   // the node that was asked; empty if none runs here
	Checks []Check `json:"checks"` // findings first
	// Advice is what works as it is set up, and could be safer. It does not change the exit code.
	Advice []Warning `json:"advice,omitempty"`
}

// Check is one thing that was looked at, on a server or between two.
type Check struct {
	Subject string `json:"subject"`          // such as kernel, disk, tcp or udp
	Node    string `json:"node,omitempty"`   // the server; missing = the whole cluster
	State   string `json:"state"`            // CheckWell, CheckFinding, or CheckUnknown: it could not be looked at
	What    string `json:"what"`             // the result
	Remedy  string `json:"remedy,omitempty"` // what to do about it
}

// States of Check.
const (
	CheckWell    = "well"
	CheckFinding = "finding"
	CheckUnknown = "unknown"
)

// Knock asks a server whether it is reached, and reaches the one that asks.
type Knock struct {
	Addr string `json:"addr"` // "ip:port" at which the one that asks is to be reached
	Sent uint64 `json:"sent"` // number of the marks that it sends meanwhile
	Back uint64 `json:"back"` // number of the marks that it waits for
}

// Knocked is what the other server says to that.
type Knocked struct {
	Time   time.Time `json:"time"` // by its clock, when it answered
	Checks []Check   `json:"checks"`
	From   string    `json:"from,omitempty"` // "ip:port" that the request came from
}

// Echo is a message that a peer sends back unchanged.
type Echo struct {
	Text string `json:"text"`
}
