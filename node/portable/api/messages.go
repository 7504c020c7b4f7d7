package api

import (
	"slices"
	"time"

	"meshnode/store/spec"
)

// Status is the state of the cluster: the shape scripts read from status -json.
type Status struct {
	Cluster  string         `json:"cluster"`  // cluster identity; empty until the node belongs to one
	Leader   string         `json:"leader"`   // node name of the leader, or ""
	Quorum   bool           `json:"quorum"`   // false = configuration changes are refused
	Index    uint64         `json:"index"`    // configuration index this node has applied
	Members  []MemberStatus `json:"members"`  // sorted by node
	Apps     []AppStatus    `json:"apps"`     // sorted by app
	Warnings []Warning      `json:"warnings"` // what the operator should act on

	Settings  map[string]string `json:"settings"`            // the cluster's settings, defaults included
	Addresses []AddressStatus   `json:"addresses,omitempty"` // the floating addresses

	Deployments []Deployment  `json:"deployments,omitempty"` // those that are under way
	Capacity    *Capacity     `json:"capacity,omitempty"`    // missing if no server takes workers
	Node        string        `json:"node,omitempty"`        // the node that answered
	Replication *Replication  `json:"replication,omitempty"` // of PostgreSQL, after `db replicate`
	Projects    []ProjectRisk `json:"projects,omitempty"`    // sorted by project; only with several servers

	RedisReplication []*Replication `json:"redis_replication,omitempty"` // of each Redis, after `db replicate`
}

// MemberStatus is one server as seen by the node that answers.
type MemberStatus struct {
	Node         string            `json:"node"`
	Addr         string            `json:"addr"`   // host:port of the peer port
	Status       string            `json:"status"` // alive, suspect, failed or left
	Role         string            `json:"role"`   // leader, voter or non-voter; empty while not admitted
	Zone         string            `json:"zone"`
	Tags         map[string]string `json:"tags"`
	Cores        int               `json:"cores"`
	Load         float64           `json:"load"` // busy share in [0,1]
	Connections  int               `json:"connections"`
	ForwardedIn  uint64            `json:"forwarded_in"`  // connections taken from peers since start
	ForwardedOut uint64            `json:"forwarded_out"` // connections given to peers since start
	AppliedIndex uint64            `json:"applied_index"`
	Version      string            `json:"version"`
	Uptime       float64           `json:"uptime_seconds"`
	Standing
	Visitors
}

// MayRun reports whether an app's rules allow it workers on the server.
func (m MemberStatus) MayRun(app spec.App) bool {
	return spec.Server{Name: m.Node, Zone: m.Zone, Tags: m.Tags, Temporary: m.Temporary}.MayRun(app)
}

// Standing is what a server is to the others.
type Standing struct {
	Trusted   *Trusted `json:"trusted,omitempty"`    // missing with -insecure, and of a server that cannot say
	NoWorkers bool     `json:"no_workers,omitempty"` // it runs none
	Drained   bool     `json:"drained,omitempty"`    // meshnode drain has taken its workers away
	Temporary bool     `json:"temporary,omitempty"`  // it was started with -temporary
	Stopped   bool     `json:"stopped,omitempty"`    // its status is `failed` because it was shut down in order
	Isolates  bool     `json:"isolates,omitempty"`   // each project runs as a user of its own there
	IPs       []string `json:"ips,omitempty"`        // the addresses of its interfaces, at most 16
	// SharedFolders are the projects of which it has shared files on its disk.
	SharedFolders []string `json:"shared_folders,omitempty"`
	Free          *Free    `json:"free,omitempty"`         // missing if it does not answer
	NeedsReboot   string   `json:"needs_reboot,omitempty"` // why, after an update of its system
}

// Trusted says since when a server has the cluster key, and how it got it: "key" (it was given to it), "code" or "token".
type Trusted struct {
	Since time.Time `json:"since"` // when it got the key
	By    string    `json:"by"`
}

// AppStatus is one app over the whole cluster.
type AppStatus struct {
	App         string   `json:"app"`
	ID          uint64   `json:"id"` // stable while the app exists; verbs accept it instead of the name
	Namespace   string   `json:"namespace"`
	Release     uint64   `json:"release"`
	Listen      []string `json:"listen"`  // client addresses, given and learned
	Workers     int      `json:"workers"` // wanted, over all nodes
	Ready       int      `json:"ready"`   // ready now, over all nodes
	Ended       int      `json:"ended"`   // finished workers on all nodes, such as jobs between runs
	Restarts    uint64   `json:"restarts"`
	Connections int      `json:"connections"`
	Stopped     bool     `json:"stopped"`               // the operator stopped it
	Environment string   `json:"environment,omitempty"` // the selected environment: production for env_production
	Rollout     *Rollout `json:"rollout,omitempty"`     // nil = all nodes have the release
	RunFailed   bool     `json:"run_failed,omitempty"`  // it is a job, and its last run has failed
	Waits       bool     `json:"waits,omitempty"`       // it is a job, and this release waits for its first run
	Membership
	Usage
}

// WorkerMissing is the status of a worker that lacks its server or its files.
const WorkerMissing = "missing"

// WorkerStandby is the status of a healthy worker that gets no connections because its serves check says no.
const WorkerStandby = "standby"

// WorkerStatus is one worker: the shape scripts read from list -json.
type WorkerStatus struct {
	App         string  `json:"app"`
	ID          uint64  `json:"id"` // the app's id
	Namespace   string  `json:"namespace"`
	Worker      string  `json:"worker"` // its slot on its node, from "0"
	Node        string  `json:"node"`
	PID         int     `json:"pid"`               // 0 when no process runs
	Status      string  `json:"status"`            // starting, ready, standby, draining, stopping, stopped, backoff or failed
	Problem     string  `json:"problem,omitempty"` // why a standby is not ready: `down`, `no_answer` or `behind`
	Mode        string  `json:"mode"`              // cluster, fork, socket or port
	Release     uint64  `json:"release"`
	Restarts    uint64  `json:"restarts"`
	CPU         float64 `json:"cpu_percent"`  // 100 = one core
	Memory      uint64  `json:"memory_bytes"` // resident memory; 0 for an app with `connect`, whose program runs elsewhere
	Load        float64 `json:"load"`         // busy share of its event loop, or of one core, in the last second; 0 to 1
	Connections int     `json:"connections"`
	Uptime      float64 `json:"uptime_seconds"`
	Finishing   int     `json:"finishing,omitempty"` // replaced workers that finish long answers; memory and connections count them
}

// Runs reports whether the worker runs. That of a static site runs within the node, and has no PID.
func (w WorkerStatus) Runs() bool { return w.PID > 0 || w.Status == WorkerReady }

// Change is the answer to a change of the configuration: what to wait for with Progress.
type Change struct {
	App     string `json:"app"`
	Index   uint64 `json:"index"`   // configuration index of the change
	Release uint64 `json:"release"` // release that holds now
	// Alone is set where workers are started and none of a former release serves: nothing goes on if they fail.
	Alone bool `json:"alone,omitempty"`
	// Guards says which passwords and address rules a rollback has changed, such as "removes basic_auth".
	Guards string `json:"guards,omitempty"`
	// Deployment is the deployment that the change has promoted or cancelled as a whole.
	Deployment uint64 `json:"deployment,omitempty"`
	// AwaitsFiles is set where a restored app is stopped, because no server has its files.
	AwaitsFiles bool `json:"awaits_files,omitempty"`
	// Notes tell the operator what else has happened.
	Notes []string `json:"notes,omitempty"`
	// Goal is the app's goal after the change.
	Goal string `json:"goal,omitempty"`
}

// Goals are what the configuration wants of an app. A node of an older release names none.
const (
	GoalStarted = "started"
	GoalStopped = "stopped"
	GoalDeleted = "deleted"
)

// GoalOf returns the goal of an app; the zero app is a deleted one.
func GoalOf(app spec.App) string {
	switch {
	case app.Name == "":
		return GoalDeleted
	case app.Stopped:
		return GoalStopped
	}
	return GoalStarted
}

// WorkerReady is the Status of a worker that is given connections.
const WorkerReady = "ready"

// States of NodeProgress.
const (
	StateWorking = "working"
	StateDone    = "done"
	StateFailed  = "failed"
	StateWaiting = "waiting" // its turn in the rollout has not come: it goes on with the release before
)

// Progress tells how far a change of an app has come.
type Progress struct {
	App     string         `json:"app"`
	Release uint64         `json:"release"`           // release that was asked about
	Done    bool           `json:"done"`              // no node is working on it any more, whatever came out
	Nodes   []NodeProgress `json:"nodes"`             // sorted by node
	Refused *Refusal       `json:"refused,omitempty"` // the release was refused everywhere; nil = it was not
	Held    bool           `json:"held,omitempty"`    // some nodes are done, and the others wait until the release is promoted
	Goal    string         `json:"goal,omitempty"`    // what the configuration wants of the app now: `started`, `stopped` or `deleted`
	Since   uint64         `json:"since,omitempty"`   // configuration index at which the goal held

	ReplacedBy uint64 `json:"replaced_by,omitempty"` // a later release with other files, which runs in its place
}

// Contradicts reports whether the app has another goal than this one. A goal that is not named contradicts none.
func (p Progress) Contradicts(goal string) bool { return goal != "" && p.Goal != "" && p.Goal != goal }

// LacksWorkers reports whether a node has failed to run the app.
func (p Progress) LacksWorkers() bool {
	return slices.ContainsFunc(p.Nodes, func(n NodeProgress) bool { return n.State == StateFailed })
}

// NodeProgress is one node's part of a change.
type NodeProgress struct {
	Node    string   `json:"node"`
	Ready   int      `json:"ready"`          // workers of the wanted release that are ready
	Want    int      `json:"want"`           // workers this node should have
	Release uint64   `json:"release"`        // release that this node serves; an older one than requested was kept
	Scaled  bool     `json:"scaled"`         // exactly the wanted number of workers is ready, of any release
	State   string   `json:"state"`          // StateWorking, StateDone, StateFailed or StateWaiting
	Error   string   `json:"error"`          // why it failed, else empty
	Tail    []string `json:"tail,omitempty"` // last output of the worker that failed

	Files *Delivery `json:"files,omitempty"` // deployed files that have not arrived yet

	Ended   int    `json:"ended,omitempty"`   // finished workers of the wanted release; they count as done
	Waits   int    `json:"waits,omitempty"`   // how many of these wait for their schedule
	Note    string `json:"note,omitempty"`    // how the last of these ended, and whether it is started again
	Standby string `json:"standby,omitempty"` // why a worker there is on standby

	IsJob        bool              `json:"job,omitempty"`           // its workers run on a schedule, and end
	StandbyCause spec.StandbyCause `json:"standby_cause,omitempty"` // the same as one word
	AwaitsData   bool              `json:"awaits_data,omitempty"`   // it does not start, because files that it has written are missing

	StoppedFor uint64 `json:"stopped_for,omitempty"` // the last release for which a serving worker had to stop first
	CutFor     uint64 `json:"cut_for,omitempty"`     // the last release for which such a worker still had connections at its drain's end
	Cut        int    `json:"cut,omitempty"`         // how many requests and connections were cut for the wanted release
}

// LogLine is one line of a worker's output.
type LogLine struct {
	Time   time.Time `json:"time"`
	Node   string    `json:"node"`
	App    string    `json:"app"`
	Worker string    `json:"worker"`
	Stream string    `json:"stream"` // StreamOut, StreamErr or StreamAccess
	Text   string    `json:"text"`   // without the line end

	Kind    string `json:"kind,omitempty"`    // empty for a line; else KindDropped, KindUnreachable or KindNow, in place of one
	Dropped uint64 `json:"dropped,omitempty"` // KindDropped: so many lines are missing here
}

// Kinds of LogLine that are no line.
const (
	KindDropped     = "dropped"     // lines are missing here
	KindUnreachable = "unreachable" // the node does not answer; Text says why
	KindNow         = "now"         // between nodes: the node's past ends here

	// KindCut comes before the past, and only where the query asks for it: a limit is reached, so lines up to Time may be missing.
	KindCut = "cut"

	// These come only where the query asks for progress.
	KindProgress = "progress" // the node is still searching; Text says how far it is
	KindPreview  = "preview"  // a match of a search that goes on; it comes again if it is among the newest of all nodes
)

// Streams of LogLine and LogQuery.
const (
	StreamOut    = "out"
	StreamErr    = "err"
	StreamAccess = "access" // requests, of an app with access_log
)

// LogQuery says which lines of output are wanted.
type LogQuery struct {
	Apps   []string  // none = every app
	Node   string    // empty = every node; the server drops what a backend sends of other nodes
	Worker string    // empty = every worker; else the slot on its node
	Stream string    // StreamOut, StreamErr, or StreamAccess; empty for the first two
	Lines  int       // at most so many of the past, over all; 0 = none
	Since  time.Time // zero = from the beginning
	Until  time.Time // zero = up to now
	Around int       // lines of the same worker before and after each match
	Grep   string    // a regular expression that the text must match; empty = all
	Follow bool      // go on with new lines until the client leaves

	Progress bool // report on a search that takes long
	MarksCut bool // send KindCut
}

// Upgrade is how the replacement of a node's binary goes.
type Upgrade struct {
	Path    string `json:"path"`    // path of the new binary; empty = no upgrade
	Version string `json:"version"` // the answering binary's version; during an upgrade, the new one's
	Running bool   `json:"running"` // still in progress
	Error   string `json:"error"`   // why it failed, else empty
}
