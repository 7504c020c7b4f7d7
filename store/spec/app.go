package spec

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// Mode is the way connections reach the workers of an app.
type Mode string

const (
	// ModeAuto lets the node choose by what the command is and what the worker does.
	ModeAuto Mode = "auto"
	// ModeCluster is for unmodified Node.js programs: accepted sockets are passed to the workers.
	ModeCluster Mode = "cluster"
	// ModeSocket is for programs that take over an inherited listening socket (LISTEN_FDS, LISTEN_PID).
	ModeSocket Mode = "socket"
	// ModePort is for any program that listens on the port named by the environment variable PORT.
	ModePort Mode = "port"
)

// Order says how workers of older releases are replaced.
type Order string

const (
	// OrderStartFirst starts a new worker, waits until it is ready, and only then drains an old one.
	OrderStartFirst Order = "start-first"
	// OrderStopFirst drains an old worker before its successor starts: for programs that cannot run twice.
	OrderStopFirst Order = "stop-first"
	// OrderRestart is OrderStopFirst for the present release and OrderStartFirst for all that follow: what an operator asks
	// for once, of an app that is otherwise replaced without a gap.
	OrderRestart Order = "restart"
)

// Lasting is the order that holds after the present release.
func (o Order) Lasting() Order {
	if o == OrderRestart {
		return OrderStartFirst
	}
	return o
}

// Limits on one app. They bound what a node keeps in memory and on disk for it.
const (
	// MaxWorkers is the largest number of workers per node.
	MaxWorkers = 1024
	// MaxListen is the largest number of addresses in App.Listen, and in App.Learned.
	MaxListen = 16
	// MaxAppBytes is the largest size of an App as JSON, in bytes.
	MaxAppBytes = 128 << 10
	// MaxTimeout is the largest value of each of the Timeouts, in seconds: one day.
	MaxTimeout = 86400
)

// Defaults of the Timeouts, in seconds.
const (
	DefaultListenSeconds = 30
	DefaultDrainSeconds  = 30
	// DefaultAloneDrainSeconds is for a program of its own that is replaced stop-first; see DrainSeconds.
	DefaultAloneDrainSeconds = 5
	DefaultKillSeconds       = 10
	DefaultWatchSeconds      = 1
	// DefaultQueueKillSeconds is for a worker without clients, such as that of a queue. It is never stored.
	DefaultQueueKillSeconds = 30
)

// ChooseKillSeconds returns how long a worker has to stop. Apps are stored with their defaults, so DefaultKillSeconds means "not set".
func ChooseKillSeconds(stored float64, hasClients bool) float64 {
	if stored == DefaultKillSeconds && !hasClients {
		return DefaultQueueKillSeconds
	}
	return stored
}

// App is a named workload as the operator wants it. Name, Command and Dir have no default.
type App struct {
	// Name is the app's name: up to 100 visible characters; "all" is reserved.
	Name string `json:"name"`
	// Namespace is the app's group, which verbs accept instead of a name; empty for none.
	Namespace string `json:"namespace,omitempty"`
	// Command is the argument vector of a worker, the program first.
	Command []string `json:"command"`
	// Dir is the absolute working directory of a worker.
	Dir string `json:"dir"`
	// Env is added to the environment of a worker.
	Env map[string]string `json:"env,omitempty"`
	// Workers is the number of workers per node; 0 means one per usable core.
	Workers int `json:"workers"`
	// Mode is how connections reach a worker.
	Mode Mode `json:"mode"`
	// Listen are the client addresses, "host:port" or ":port"; with "/udp" for datagrams.
	Listen []string `json:"listen,omitempty"`
	// WaitReady is true if a worker must signal that it is ready.
	WaitReady bool `json:"wait_ready,omitempty"`
	// Timeouts are the deadlines of starting and stopping a worker.
	Timeouts Timeouts `json:"timeouts"`
	// Stopped is true if the app is kept without workers.
	Stopped bool `json:"stopped,omitempty"`
	// Order is how workers of older releases are replaced.
	Order Order `json:"order"`
	// Process is the set of process options beyond command and environment.
	Process Process `json:"process,omitzero"`
	// Brought has, by a setting's name, what a deploy last brought from outside the commit. No process depends on it.
	Brought map[string]Brought `json:"brought,omitzero" since:"18"`
	// ScratchPaths are files and folders that the app writes, and that no later release gets.
	ScratchPaths []string `json:"scratch_paths,omitzero" since:"18"`
	// Prefers has, by path, whose version is used if the app and a release have both changed a file. No process depends on it.
	Prefers map[string]Side `json:"prefers,omitzero" since:"18"`
	Care
	Standing
	Saved `json:"-"` // only savedcodec.go uses Process.AsRead, its stored form
}

// Standing is what the state machine keeps of an app. What a proposer sets there is ignored.
type Standing struct {
	// Release is the present version of the app; versions are counted from 1 and a number is never used twice.
	Release uint64 `json:"release"`
	// Learned are the client addresses that workers requested, sorted.
	Learned []string `json:"learned,omitempty"`
	// Borrowed are the addresses that a site's workers requested without owning the port, sorted. Only its own project reaches it there.
	Borrowed []string `json:"borrowed,omitempty"`
	// Created is the Raft index of the command that made the app.
	Created uint64 `json:"created"`
	// Modified is the Raft index of the last command that touched the app.
	Modified uint64 `json:"modified"`
	// Rollout is how far Release has come over the nodes.
	Rollout Rollout `json:"rollout,omitzero"`
	// Newest is the highest number that a release of the app ever had, refused ones included; 0 means Release.
	Newest uint64 `json:"newest,omitempty"`
	// Since is when Release was proposed, in seconds of Unix time by the proposer's clock; 0 when it is not known.
	Since int64 `json:"since,omitempty"`
	// Placed is the number of workers by the name of the server, where the app has a Placement.Total.
	Placed map[string]int `json:"placed,omitempty"`
	// Ran is the last run of a job that is over.
	Ran Ran `json:"ran,omitzero"`
	// Project is the project whose deployment changed the app last.
	Project string `json:"project,omitempty"`
	// Step is the run of Release, if the app is a step such as a migration.
	Step Step `json:"step,omitzero"`
}

// Timeouts are deadlines in seconds. Zero means the default.
type Timeouts struct {
	// Listen is how long a new worker may take to become ready, in seconds.
	Listen float64 `json:"listen_seconds"`
	// Drain is how long a worker may take to finish its open connections, in seconds.
	Drain float64 `json:"drain_seconds"`
	// Kill is how long a worker may take to exit after its stop signal before it is killed, in seconds.
	Kill float64 `json:"kill_seconds"`
	// Watch is how long a new release's worker must stay ready before it gets connections and the rollout continues, in seconds; negative for no wait.
	Watch float64 `json:"watch_seconds,omitempty"`
}

// WithDefaults returns a deep copy of a in which every empty field that has a default holds it.
func (a App) WithDefaults() App {
	a = a.Clone()
	if a.Mode == "" {
		a.Mode = ModeAuto
	}
	if a.Order == "" {
		a.Order = OrderStartFirst
	}
	if a.Alone() {
		a.Order = OrderStopFirst
	}
	a.Timeouts.Listen = orDefault(a.Timeouts.Listen, DefaultListenSeconds)
	if a.Process.Fork && a.Order == OrderStopFirst {
		a.Timeouts.Drain = orDefault(a.Timeouts.Drain, DefaultAloneDrainSeconds)
	}
	a.Timeouts.Drain = orDefault(a.Timeouts.Drain, DefaultDrainSeconds)
	a.Timeouts.Kill = orDefault(a.Timeouts.Kill, DefaultKillSeconds)
	a.Timeouts.Watch = orDefault(a.Timeouts.Watch, DefaultWatchSeconds)
	a.Restart = a.Restart.withDefaults()
	a.Health = a.Health.withDefaults()
	a.Logs = a.Logs.withDefaults()
	if a.Bundle.IsZero() {
		a.Bundle = Bundle{} // what a file says of one means nothing without it
	}
	return a
}

// Alone reports whether a worker must have ended before its successor begins. An app that an older release stored may not say so in its order.
func (a App) Alone() bool { return a.Order == OrderStopFirst || a.Placement.IsSingle() }

// Job reports whether the app is a program that the clock starts, and that ends by itself.
func (a App) Job() bool { return a.Restart.Cron != "" && a.Restart.Off }

// Self, as the first word of an app's command, is the binary that runs the node.
const Self = "meshnode"

// Clone returns a deep copy of a: changing it never reaches the original.
func (a App) Clone() App {
	a.Command = slices.Clone(a.Command)
	a.Env = maps.Clone(a.Env)
	a.Listen = slices.Clone(a.Listen)
	a.Learned, a.Borrowed = slices.Clone(a.Learned), slices.Clone(a.Borrowed)
	a.Process.FilterEnv, a.Process.AsRead = slices.Clone(a.Process.FilterEnv), slices.Clone(a.Process.AsRead)
	a.Saved, a.Brought = a.Saved.Clone(), maps.Clone(a.Brought)
	a.ScratchPaths, a.Prefers = slices.Clone(a.ScratchPaths), maps.Clone(a.Prefers)
	a.Process.SecretEnv = maps.Clone(a.Process.SecretEnv)
	a.Restart.StopExitCodes = slices.Clone(a.Restart.StopExitCodes)
	a.Restart.Watch = slices.Clone(a.Restart.Watch)
	a.Restart.IgnoreWatch = slices.Clone(a.Restart.IgnoreWatch)
	a.Rollout.Nodes, a.Step.Runs = slices.Clone(a.Rollout.Nodes), slices.Clone(a.Step.Runs)
	a.Clients = a.Clients.clone()
	a.Web = a.Web.clone()
	a.Placed = maps.Clone(a.Placed)
	a.Bundle = a.Bundle.clone()
	a.Placement.Nodes, a.Placement.Tags = slices.Clone(a.Placement.Nodes), maps.Clone(a.Placement.Tags)
	return a
}

// SameProcess reports whether a worker started for a can stay for b: whether they agree in every field that a
// running process depends on. Workers, Stopped, Order, Namespace, Process.Environment, Saved, Balance, Clients, Web, Placement, the
// operator that deployed its files, and the fields of the state machine are not among them.
func (a App) SameProcess(b App) bool {
	return bytes.Equal(a.process(), b.process())
}

// process is the canonical form of what a running worker depends on. JSON is used as the yardstick because it is what
// the cluster stores: an empty list and an absent one are the same there.
func (a App) process() []byte {
	a.Workers, a.Stopped, a.Order, a.Namespace, a.Process.Environment, a.Standing = 0, false, "", "", "", Standing{}
	a = a.WithSaved(Saved{})
	a.Wave = Wave{}
	a.Balance, a.Clients, a.Web, a.Placement, a.Bundle = Balance{}, Clients{}, Web{}, Placement{}, a.Bundle.processFields()
	text, err := json.Marshal(a)
	if err != nil {
		return nil
	}
	return text
}

func orDefault[T comparable](v, def T) T {
	if v == *new(T) {
		return def
	}
	return v
}
