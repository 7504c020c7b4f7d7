package api

import (
	"time"

	"meshnode/balancer/stats"
)

// States of Release.
const (
	ReleaseServing    = "serving"     // the nodes run it
	ReleaseStopped    = "stopped"     // they would run it
	ReleaseRollingOut = "rolling-out" // it is taking the place of the one that serves
	ReleaseFormer     = "former"
	ReleaseRefused    = "refused"
)

// Release is one release of an app.
type Release struct {
	Release uint64    `json:"release"`
	Since   time.Time `json:"since,omitzero"` // when it was proposed; missing when that is not known
	State   string    `json:"state"`
	Command []string  `json:"command"`
	Changed []string  `json:"changed"` // fields that differ from the previous serving release; empty = only new processes
	Same    uint64    `json:"same"`    // an older release that it repeats, else 0
	Rollout *Rollout  `json:"rollout,omitempty"`
	Refusal *Refusal  `json:"refusal,omitempty"`

	Deployed *Deployed `json:"deployed,omitempty"` // nil = it was not deployed, but runs files in place
}

// Deployed says what a release brought with it.
type Deployed struct {
	By       string `json:"by"`       // the user that deployed it; empty = not known
	Revision string `json:"revision"` // the repository's revision; empty without one
	Files    int    `json:"files"`
	Bytes    int64  `json:"bytes"`
}

// Rollout tells how far a release has come.
type Rollout struct {
	Stable uint64 `json:"stable"`         // release that the other nodes serve
	Node   string `json:"node"`           // the server in turn; empty before the first
	Done   int    `json:"done"`           // nodes that have it (count)
	Nodes  int    `json:"nodes"`          // live nodes (count)
	Held   bool   `json:"held,omitempty"` // the others wait until it is promoted
}

// Refusal tells why a release was refused.
type Refusal struct {
	Release uint64   `json:"release"`
	Kept    uint64   `json:"kept"` // release that serves instead
	Node    string   `json:"node"` // where it failed; empty when an operator took it back
	Reason  string   `json:"reason"`
	Tail    []string `json:"tail"`          // last output of the worker that failed
	IsJob   bool     `json:"job,omitempty"` // the app is a job
}

// Answers are how workers have answered requests.
type Answers struct {
	Requests uint64                      `json:"requests"`
	Failed   uint64                      `json:"failed"`           // with a status of 500 and more
	Routes   map[string]stats.Comparison `json:"routes,omitempty"` // only for the new release
}

// Blob is a body that is sent as it is.
type Blob []byte

func isBlob(v any) bool { _, ok := v.(Blob); return ok }

// MaxBlob is how much a request may hold (bytes).
const MaxBlob = maxBody

// ChunkNames are names of the pieces that files are deployed in, in hexadecimal.
type ChunkNames struct {
	Names []string `json:"names"`
}

func (c ChunkNames) filled() ChunkNames {
	c.Names = orEmpty(c.Names)
	return c
}

// Delivery is how far a server is with the files of a release.
type Delivery struct {
	Bundle string `json:"bundle"` // name of the bundle
	Ready  bool   `json:"ready"`
	Done   int64  `json:"done_bytes"`
	Total  int64  `json:"total_bytes"`     // 0 = not known yet
	Error  string `json:"error,omitempty"` // why it is stalled; it is retried
	// Folder is the release's folder on that server, and Shared that of the shared paths.
	Folder string `json:"folder,omitempty"`
	Shared string `json:"shared,omitempty"`
	// Lost are files that the app wrote into the folder of the release before, where the new one does not have them.
	Lost []string `json:"lost,omitempty"`
	// Notes say which version of a file is used, where the app and the release have different ones.
	Notes []string `json:"notes,omitempty"`
	// Unfit are modules that were installed for another platform or version of Node.js, and do not run there.
	Unfit []string `json:"unfit,omitempty"`
}

// CancelReason is stored for a release that an operator has cancelled, so it must not change.
const CancelReason = "taken back with meshnode rollback"

// IsCancelled reports whether the stored reason for a refused release is an operator's rollback.
func IsCancelled(reason string) bool { return reason == CancelReason }
