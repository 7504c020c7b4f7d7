package api

import (
	"time"

	"meshnode/node/portable/api/feature"
	"meshnode/store/spec"
)

// Description is the full state of one app.
type Description struct {
	App       spec.App      `json:"app"` // the app's configuration
	Status    AppStatus     `json:"status"`
	Nodes     []NodeWorkers `json:"nodes"`             // sorted by node
	Job       *JobStatus    `json:"job,omitempty"`     // for an app that runs on a schedule
	Refused   *Refusal      `json:"refused,omitempty"` // the newest release's refusal, if it was refused
	Exits     []Exit        `json:"exits"`             // recent exits on all nodes, newest first
	Listeners []Listener    `json:"listeners"`         // sorted by node, then address
	Warnings  []Warning     `json:"warnings,omitempty"`
	Advice    []Warning     `json:"advice,omitempty"`     // what doctor would recommend
	From      string        `json:"from,omitempty"`       // the repository or folder that it was deployed from, if known
	Start     bool          `json:"start,omitempty"`      // it runs what the project's package.json starts
	Kind      string        `json:"kind,omitempty"`       // the kind of project, if that has decided what runs
	BuildOn   string        `json:"build_on,omitempty"`   // `server` or `here`, as -build-on has said; `auto` if a server had to build
	HasOutput bool          `json:"has_output,omitempty"` // the deployed folder contained the output of a build
	Unheard   []string      `json:"unheard,omitempty"`    // the servers that have not answered, whose workers and figures are missing
}

// A description has only the newest exits and runs.
const (
	MaxExits = 50
	MaxRuns  = 10
)

// DataRequest asks a server for the SQLite files and uploads that apps keep on its disk.
type DataRequest struct {
	Apps      []string `json:"apps"`
	NoWorkers []string `json:"no_workers"` // the servers that run no apps
}

// NodeWorkers are the workers of an app on one node.
type NodeWorkers struct {
	Node     string         `json:"node"`
	Progress NodeProgress   `json:"progress"`
	Workers  []WorkerStatus `json:"workers"`
	Clients  ClientCounts   `json:"clients"`         // open and refused connections
	Files    *Delivery      `json:"files,omitempty"` // where the files of a deployed app are
}

// ClientCounts are the connections of an app that came in by one node, and connections that were refused before any worker was asked to serve them.
type ClientCounts struct {
	Open            int    `json:"open"`              // open connections, wherever they are served
	Clients         int    `json:"clients"`           // client addresses that are counted now
	OverLimit       uint64 `json:"over_limit"`        // refused because of the limit on connections
	OverClientLimit uint64 `json:"over_client_limit"` // refused because of the limit per client
	BadHeader       uint64 `json:"bad_header"`        // refused without a valid PROXY protocol header
	Untrusted       uint64 `json:"untrusted"`         // refused because the address is no trusted proxy
}

// Exit is one end of a worker's process.
type Exit struct {
	Time    time.Time `json:"time"`
	App     string    `json:"app"`
	Node    string    `json:"node"`
	Worker  string    `json:"worker"`
	Release uint64    `json:"release"`
	Code    int       `json:"code"`   // exit code; -1 when a signal ended it
	Signal  string    `json:"signal"` // name such as "SIGKILL", else empty
	Reason  string    `json:"reason"` // why, as meshnode sees it: "asked to stop", "not ready within 30s"
	Failed  bool      `json:"failed"` // it ended unasked, without finishing its work
}

// Listener is one client address of an app on one node.
type Listener struct {
	App     string `json:"app"`
	Node    string `json:"node"`
	Addr    string `json:"addr"`
	State   string `json:"state"` // ListenerOpen or ListenerFailed
	Error   string `json:"error"` // why it failed, else empty
	Learned bool   `json:"learned"`
	Key     string `json:"key,omitempty"`    // the name under which workers listen on it
	Held    bool   `json:"held,omitempty"`   // a worker listens on it
	Denied  bool   `json:"denied,omitempty"` // the node's user may not open it
}

// States of Listener.
const (
	ListenerOpen   = "open"
	ListenerFailed = "failed"
)

// StartRequest asks for an app to run.
type StartRequest struct {
	// App is the app as wanted. When its Modified is not 0, the change is based on that version, and a newer one is a
	// conflict.
	App spec.App `json:"app"`
	// Replace lets App take the place of one of that name; without it that one is a conflict.
	Replace bool `json:"replace"`
	// Canary is on how many nodes the release runs until it is promoted; 0 = it goes on by itself.
	Canary int `json:"canary,omitempty"`
	// Share is how many of the connections it has until then, in percent, in place of Canary.
	Share int `json:"share,omitempty"`
	// Restored is set if App comes from a snapshot.
	Restored *spec.Restored `json:"restored,omitempty"`
}

// Hello is what two nodes tell each other when one wants to join.
type Hello struct {
	Node       string `json:"node"`
	ID         string `json:"id"`
	Addr       string `json:"addr"`       // advertised host:port of the peer port
	Cluster    string `json:"cluster"`    // cluster identity; empty = belongs to none
	Members    int    `json:"members"`    // members alive as this node sees them, itself included
	Configured bool   `json:"configured"` // the cluster's configuration holds something
	Fresh      bool   `json:"fresh"`      // founded just now, by a node that had no state
	Version    string `json:"version"`
	Protocol   int    `json:"protocol"` // version of the peers' routes
	// Unseen, in an answer, says that the node that answers does not have the one that asked for a living member at its address.
	Unseen bool `json:"unseen,omitempty"`
	// Level is sent here because a joining server does not gossip yet.
	Level feature.Level `json:"level,omitempty"`
}

// LocalStatus is what one node knows about itself, for the node that puts a cluster's answer together.
type LocalStatus struct {
	Member     MemberStatus                  `json:"member"`
	Workers    []WorkerStatus                `json:"workers"`
	Progress   map[string]NodeProgress       `json:"progress"` // by app
	Exits      []Exit                        `json:"exits"`
	Listeners  []Listener                    `json:"listeners"`
	Clients    map[string]ClientCounts       `json:"clients"` // by app
	Warnings   []Warning                     `json:"warnings"`
	Server     *ServerState                  `json:"server,omitempty"`
	Time       time.Time                     `json:"time,omitzero"`        // by the server's own clock; zero = an older release, which does not tell
	Answers    map[string]map[uint64]Answers `json:"answers,omitempty"`    // by app and release, during a rollout
	Deliveries map[string]Delivery           `json:"deliveries,omitempty"` // by app; those whose files are deployed
	Addresses  []LocalAddress                `json:"addresses,omitempty"`
	// SharedFolders are the names in the scope under which the server keeps shared files.
	SharedFolders []string `json:"shared_folders,omitempty"`
	// OwnData is the part of Data that other servers would miss, as of the last scan.
	OwnData map[string][]string `json:"own_data,omitempty"`
	// Data are the paths of a spec.DataMap, by Bundle.Project; nil if they were not asked for, or the server is older.
	Data    map[string][]string     `json:"data,omitzero"`
	Traffic map[string]LocalTraffic `json:"traffic,omitempty"` // by app
	// Observed has the deployed apps with a worker here. A brief status has only those that the leader wants to see.
	Observed map[string]Observation `json:"observed,omitempty"`
	// Unreachable are the apps with clients of which the server reaches no worker.
	Unreachable []string `json:"unreachable,omitempty"`
	LocalInsights
}

// LocalInsights is what a server has watched over time.
type LocalInsights struct {
	Runs    map[string][]JobRun `json:"runs,omitzero"`     // by app; nil = an older release
	Stopped []string            `json:"stopped,omitempty"` // the servers that it knows to have shut down in order
	// FirstSeen has the findings by their Key, from the server that watches them.
	FirstSeen map[string]time.Time `json:"first_seen,omitempty"`
	Replica   *LocalReplica        `json:"replica,omitempty"`
	// RedisReplicas are by the name of the database's service.
	RedisReplicas map[string]LocalReplica `json:"redis_replicas,omitempty"`
	// Restarting are the units of databases whose planned restart has just begun.
	Restarting []string    `json:"restarting,omitempty"`
	Usage      *LocalUsage `json:"usage,omitempty"`
}
