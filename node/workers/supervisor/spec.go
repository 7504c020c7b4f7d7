package supervisor

import (
	"context"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/host/processes/cgroup"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/host/rights"
	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/store/spec"
)

// Mode is how connections reach a worker.
type Mode string

// The modes.
const (
	ModeCluster Mode = "cluster" // ModeCluster passes accepted sockets over Node's IPC channel.
	ModeSocket  Mode = "socket"  // ModeSocket lets the worker inherit a listening socket of its own, on a private port.
	ModePort    Mode = "port"    // ModePort gives the worker a private loopback port in PORT.
)

// Order is the order of a replacement.
type Order uint8

// The orders.
const (
	StartFirst Order = iota // StartFirst: the successor is ready before the old worker is drained.
	StopFirst               // StopFirst: the old worker has ended before the successor starts.
)

// Spec is what a worker is started with. It is not changed after it was handed over.
type Spec struct {
	App     string   `json:"App"`
	Release uint64   `json:"Release"`
	Command []string `json:"Command"` // argv; a bare program name is looked up in PATH.
	Dir     string   `json:"Dir"`     // the absolute working directory.
	Env     []string `json:"Env"`     // Env holds "KEY=value", laid over the node's own environment.
	// Secrets are the app's opened secrets: those variables of Env that no log may show, and its secret files.
	Secrets []string `json:"Secrets,omitempty"`
	Tools   []string `json:"Tools"` // folders that come first in PATH.
	Site    bool     `json:"Site"`  // it is deployed for a host or a path, so only a fixed port counts as listening.
	Mode    Mode     `json:"Mode"`
	Port    int      `json:"Port"` // the value of PORT in mode cluster; 0 leaves it unset.
	// Serves: set when clients are known to reach the app, in mode cluster by its host: the worker must listen.
	Serves    bool        `json:"Serves"`
	WaitReady bool        `json:"WaitReady"` // ready once the worker says so, and not before. Otherwise its word counts for nothing.
	Times     Times       `json:"Times"`
	Account   Account     `json:"Account"`
	Restart   Restart     `json:"Restart"`
	Health    Health      `json:"Health"`
	Logs      logs.Policy `json:"Logs"` // Logs says how the output is kept.
	Trial     Trial       `json:"Trial,omitzero"`
	Guess
}

// Times are the deadlines of a worker's start and end.
type Times struct {
	Listen time.Duration `json:"Listen"` // how long a worker may take to become ready.
	Watch  time.Duration `json:"Watch"`  // how long the successor of a worker must stay up, ready, before it takes its place.
	Drain  time.Duration `json:"Drain"`  // how long open connections may take to finish before a stop.
	Kill   time.Duration `json:"Kill"`   // how long the process may take to end after the stop signal.
}

// Account is what a worker's processes are given beside command and environment.
type Account struct {
	User         string   `json:"User"` // User and Group are names or numbers; empty for the node's own.
	Group        string   `json:"Group"`
	InstanceVar  string   `json:"InstanceVar"`  // InstanceVar names the variable with the slot.
	IncrementVar string   `json:"IncrementVar"` // IncrementVar names a variable of Env that grows with the slot.
	FilterEnv    []string `json:"FilterEnv"`    // names of the node's variables to leave out; a trailing "*" stands for the rest.
	StopSignal   string   `json:"StopSignal"`   // such as "SIGINT"; empty for SIGTERM.
	StopMessage  bool     `json:"StopMessage"`  // StopMessage sends Node's message "shutdown" instead.
	// Fork runs a Node.js worker as a program of its own, and not as a worker of Node's cluster.
	Fork      bool `json:"Fork"`
	LeaveTree bool `json:"LeaveTree"` // LeaveTree ends the worker's own process alone.
	PM2       bool `json:"PM2"`       // PM2 gives what PM2 gives without being asked: see habits.
	// Header: the version of the PROXY protocol header that it is given before each connection; 0 = none.
	Header  byte        `json:"Header"`
	Limits  Limits      `json:"Limits"`
	AppID   uint64      `json:"AppID"` // AppID tells the app from a deleted one of the same name; 0 in workers of older releases.
	Files   Files       `json:"Files"`
	Project ProjectUser `json:"Project,omitzero"`
	// IsPreview puts the worker behind all others.
	IsPreview bool `json:"Preview,omitempty"`

	Embedded Embedded `json:"-"` // Embedded serves in place of a process; nil = the command is started.
}

// ProjectUser is the user that a server has made for an app's project; zero where projects are not isolated. An app that names another
// user joins its group.
type ProjectUser struct {
	Name string `json:"name"`
	Home string `json:"home"`
	Temp string `json:"temp"`
}

// Files are the deployed files that a worker runs on. They are zero for an app that runs in place, and in workers of older releases.
type Files struct {
	Folder string   `json:"folder,omitempty"`
	Bundle string   `json:"bundle,omitempty"`
	AppDir string   `json:"app_dir,omitempty"` // AppDir is the app's folder within Folder.
	Shared []string `json:"shared,omitempty"`  // Shared are the paths that outlast the release.
}

// FileTracker is told of each process of a worker. It may block for its disk.
type FileTracker interface {
	// BeforeStart is called directly before a process starts. An error is a failed start.
	BeforeStart(Spec) error
	// Adopted is called in place of BeforeStart for a process of the node's former run.
	Adopted(Spec)
	// RecordStart is called when a process listens, before its first request, and again if it is adopted.
	RecordStart(worker Spec, begun, listened time.Time)
	// AfterExit is called when a process has ended, before the slot shows it, or could not be started after BeforeStart.
	AfterExit(Spec)
}

// Limits bound a worker; 0 = none.
type Limits = cgroup.Limits

// Restart is when a worker is started again.
type Restart struct {
	Off           bool          `json:"Off"`
	StopExitCodes []int         `json:"StopExitCodes"`
	MinUptime     time.Duration `json:"MinUptime"` // a worker that lived less was a failed start.
	Max           int           `json:"Max"`       // how many failed starts in a row end the trying.
	Delay         time.Duration `json:"Delay"`     // a fixed wait; 0 = the growing one.
	Backoff       time.Duration `json:"Backoff"`   // the first of the growing waits.
	Settled       bool          `json:"Settled"`   // Delay or Backoff is the operator's own.
	MaxMemory     uint64        `json:"MaxMemory"` // MaxMemory in bytes; a worker beyond it is replaced. 0 = none.
	Cron          string        `json:"Cron"`      // when all workers are replaced in turn.
	Watch         []string      `json:"Watch"`     // the paths whose change replaces the workers.
	IgnoreWatch   []string      `json:"IgnoreWatch"`
	WatchDelay    time.Duration `json:"WatchDelay"`
	Timeout       time.Duration `json:"Timeout"`     // of a run; 0 = none
	ReplacesRun   bool          `json:"ReplacesRun"` // Cron ends a job that still runs
	// Asleep: the worker is not started before the next time of Cron, never without one. A former one may run to its end.
	Asleep bool `json:"Asleep"`
	// Alone: two workers of a slot cannot run at once; a replacement starts after the end of the old one.
	Alone bool `json:"Alone"`
}

// Health is how a worker is told to be well.
type Health struct {
	Host     string        `json:"Host"`     // the name that is asked for; empty for localhost.
	Path     string        `json:"Path"`     // asked for by HTTP; empty = not.
	TCP      bool          `json:"TCP"`      // TCP checks by connecting, workers in modes port and socket.
	GRPC     bool          `json:"GRPC"`     // GRPC checks through grpc.health.v1.
	GRPCName string        `json:"GRPCName"` // what that check asks about; empty = the whole server.
	Header   []byte        `json:"Header"`   // what such a worker expects before a request; nil = nothing.
	Interval time.Duration `json:"Interval"`
	Timeout  time.Duration `json:"Timeout"`
	Fall     int           `json:"Fall"`
	Rise     int           `json:"Rise"`
	Hang     time.Duration `json:"Hang"`   // how long a Node worker's event loop may be blocked; negative = for ever.
	Strict   bool          `json:"Strict"` // Hang is the operator's own, and holds for workers that never listened too.
	Service  Service       `json:"Service"`
}

// AutoMode returns the mode for a command whose mode was left open: cluster for Node.js and what starts it, port for all else.
func AutoMode(command []string) Mode {
	if len(command) > 0 && (nodeipc.IsNode(command[0]) || isLauncher(command[0])) {
		return ModeCluster
	}
	return ModePort
}

// isLauncher reports whether a program is Node.js itself, but runs the app in another process.
func isLauncher(program string) bool {
	return slices.Contains([]string{"npm", "npx", "yarn", "yarnpkg", "pnpm", "pnpx", "tsx", "ts-node", "next", "nodemon"}, filepath.Base(program))
}

// inherits reports whether the app runs in the process that is started, so that this one is given Node's own channel. A launcher would take it
// and, with it, listen and talk in the app's place.
func inherits(command []string) bool {
	if !nodeipc.IsNode(command[0]) {
		return false
	}
	for i := 1; i < len(command); i++ {
		switch arg := command[i]; {
		case arg == "--watch" || strings.HasPrefix(arg, "--watch-path") || arg == "--run" || strings.HasPrefix(arg, "--run="):
			return false
		case slices.Contains([]string{"-r", "--require", "--import", "--loader", "--experimental-loader", "-C", "--conditions",
			"--env-file", "--env-file-if-exists"}, arg):
			i++ // its value
		case !strings.HasPrefix(arg, "-"):
			return !isLauncher(arg)
		}
	}
	return true
}

// Worker is one running process as the routing sees it.
type Worker struct {
	ID      string // ID is unique for the life of the node: "app/slot#start".
	App     string
	Slot    int
	Release uint64
	Mode    Mode
	Serves  bool
	PID     int
	Addr    string          // Addr is the private "127.0.0.1:port" in modes port and socket.
	Header  byte            // Header is the version of the PROXY protocol header that it wants; 0 = none.
	Channel *nodeipc.Family // Channel is what its Node.js processes are spoken to by in mode cluster, else nil.
	// Uncaught are the client addresses that its app would bind by itself; it serves them in mode port.
	Uncaught []string
	Checks   *Checks      // Checks is the state of its checks; nil where it is not known.
	User     *rights.User // User is whose rights it has on files; nil = the node's.
	Adopted  bool         // Adopted: the worker was started by a former run of the node and may have connections.
	Reports  bool         // Reports: an adopted worker whose started process tells what it has open.
}

// Exit is one end of a worker's process.
type Exit struct {
	Worker
	AppID   uint64 // AppID is that of its Account.
	Code    int    // Code is the exit code, -1 when a signal ended it.
	Signal  string // Signal is such as "SIGKILL", else empty.
	Reason  string // Reason is how it ended and why, in words.
	Cause   ExitCause
	Started time.Time
	Cut     int // Cut is how many requests and connections had not finished when it had to stop.
}

// ExitCause says who has ended a worker. The zero value means that it was told to end, for a reason of the operator's.
type ExitCause struct {
	Failed   bool   // Failed: nobody told it to end, and it had not done its work.
	Finished bool   // Finished: it has done its work, as a job does.
	Replaced string // Replaced is why the supervisor has replaced it by one of the same release.
	Killed   string // Killed is why it was killed after it had been told to end.
}

// Drainer tells when a worker may stop without losing a client.
type Drainer interface {
	// AwaitQueue blocks until the requests that now wait in the node for the worker's app have a target, or the context ends.
	AwaitQueue(ctx context.Context, w Worker)
	// Drain blocks until the worker has no client that is worth waiting for, and returns how many requests it has cut. If the context ends
	// first, it leaves them as they are, unless the cause is context.DeadlineExceeded.
	Drain(ctx context.Context, w Worker, d Departure) (cut int)
}

// Departure describes the drain of a worker.
type Departure struct {
	Start, Deadline time.Time
	Grace           time.Duration   // that an app with a handler of the stop signal could give its requests after the deadline
	StopsFirst      bool            // new clients wait until it has ended
	Linger          context.Context // until it ends, a successor serves beside the worker, which is in nobody's way
	Door            Door
}

// Door lets new clients through to a worker that drains.
type Door interface {
	Pause()
	Resume()
	Close() // for good
}

// Router is what the supervisor needs of the routing.
type Router interface {
	Drainer
	// Route says that the worker may be given connections from now on.
	Route(w Worker)
	// Unroute takes the worker out: from its return on, it is given no new connection.
	Unroute(w Worker)
	// Ended says that the worker's process is gone, and with it every connection it had.
	Ended(w Worker)
	// Listen answers a Node worker's listen call. It must not block.
	Listen(w Worker, q nodeipc.Query) nodeipc.Reply
	// Unlisten says that a Node worker closed its server on key.
	Unlisten(w Worker, key string)
}

// State is the state of a slot, as list shows it.
type State string

// The states.
const (
	StateStarting State = "starting"
	StateReady    State = "ready"
	StateDraining State = "draining"
	StateStopping State = "stopping"
	StateStopped  State = "stopped"
	StateBackoff  State = "backoff"
	StateFailed   State = "failed"
)

// Status is a snapshot of one slot.
type Status struct {
	App       string    `json:"App"`
	Slot      int       `json:"Slot"`
	PID       int       `json:"PID"` // PID of the worker that serves, or of the one that starts; 0 = none
	Worker    string    `json:"Worker"`
	State     State     `json:"State"`
	Mode      Mode      `json:"Mode"`
	Release   uint64    `json:"Release"`   // Release of the worker that serves, or of the one that starts.
	Replacing uint64    `json:"Replacing"` // the release of the successor that is being started; 0 = none.
	Refused   uint64    `json:"Refused"`   // the last release whose worker did not become ready while an older one served on; 0 = none.
	Failures  int       `json:"Failures"`  // the starts in a row of which nothing came, of Refused or, where nobody serves, of Release.
	RetryAt   time.Time `json:"RetryAt"`   // from when on Refused may be tried again.
	Restarts  int       `json:"Restarts"`  // Restarts counts starts after an unexpected end, and replacements that were not asked for.
	StartedAt time.Time `json:"StartedAt"`
	Busy      Busy      `json:"Busy"`
	// StoppedFor is the last release for which the serving worker had to stop first, and CutFor the last for which it still
	// had clients then.
	StoppedFor uint64 `json:"StoppedFor,omitempty"`
	CutFor     uint64 `json:"-"`
	Cut        int    `json:"-"` // how many
	// ServingPID is the process that runs the app: PID, or behind a launcher one of its descendants.
	ServingPID int `json:"-"`
	// Finishing has the ID and serving process of each replaced worker that lingers.
	Finishing []Worker `json:"-"`
	Trouble
}

// Busy is how busy the event loop of a slot's Node.js worker is, or why a worker is given no work.
type Busy struct {
	Share float64 `json:"Share"` // Share of the last second, about, that it worked; in [0,1].
	Known bool    `json:"Known"` // unset for a worker that does not tell, and before its first word.
	// Standby is why the serves check keeps connections from the ready worker; empty if it does not.
	Standby string            `json:"Standby"`
	Ill     string            `json:"Ill"`     // why other workers get its connections though it runs; empty while it is well.
	Doubt   string            `json:"Doubt"`   // why its serves check has no answer, if it serves all the same.
	Cause   spec.StandbyCause `json:"Cause"`   // that of Standby or Doubt.
	AllFail bool              `json:"AllFail"` // set if it gets connections because no worker of the app passes its checks.
}

// Output is what a process has printed that failed.
type Output struct {
	Tail    []string   `json:"Tail"`             // its last lines, however old.
	Failure logs.Cause `json:"Failure,omitzero"` // those that say why it has failed.
}

// Trouble is what went wrong in a slot.
type Trouble struct {
	Error    string `json:"Error"`    // the last unexpected end, failed start or refused release, in words; empty once that is mended.
	LastExit string `json:"LastExit"` // how the last process of the slot ended.
	Output
	Done bool `json:"Done"` // the worker ended by itself and is not to be started again (State is StateStopped).
	// Ran: the last worker that ended had done its work: it ended by itself, in order, and never was to serve.
	Ran      bool   `json:"Ran"`
	Finished uint64 `json:"Finished"` // the last release whose program had done its work when a newer release came; 0 = none.
	Late     bool   `json:"Late"`     // the worker takes longer to come up than it should, and goes on (State is StateStarting).
	Again    string `json:"Again"`    // Again says when a worker that ended by itself is started again; empty where it is not.
	Unproven bool   `json:"Unproven"` // the worker is ready, but has not stayed up as long as a new release must.
	Asleep   bool   `json:"Asleep"`   // the program, or that of the release Replacing, waits for its first time by the clock here.
	Spare    bool   `json:"Spare"`    // the slot is left empty, because the app can run with one worker only (see Uncaught).
}

// Sockets returns duplicates of the sockets on which the worker listens at its private port; see procfs.Sockets.
func (w Worker) Sockets() ([]int, error) {
	at, err := netip.ParseAddrPort(w.Addr)
	if err != nil || w.PID <= 0 {
		return nil, procfs.ErrNoSocket
	}
	return procfs.Sockets(w.PID, at.Port())
}

// Runs reports whether the slot has a worker, in a process of its own or embedded.
func (s Status) Runs() bool {
	return s.PID > 0 || s.State == StateReady || s.State == StateDraining
}
