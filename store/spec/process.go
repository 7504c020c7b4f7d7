package spec

import (
	"errors"
	"fmt"
	"regexp"
)

// DefaultInstanceVar is the variable that holds a worker's slot.
const DefaultInstanceVar = "NODE_APP_INSTANCE"

// StopSignals are the signals that may ask a worker to end.
func StopSignals() []string {
	return []string{"SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2"}
}

// Process is what the processes of a worker are given beside command and environment. The zero value is the default.
type Process struct {
	// User and Group are the name or number under which a worker runs; empty for the node's own. Group empty: the user's.
	User  string `json:"user,omitempty"`
	Group string `json:"group,omitempty"`
	// ManagesCluster is true for an app that runs as the node's user even where projects are isolated, and so may do everything.
	ManagesCluster bool `json:"manages_cluster,omitempty"`
	// InstanceVar is the variable that holds the worker's slot; empty for DefaultInstanceVar.
	InstanceVar string `json:"instance_var,omitempty"`
	// IncrementVar is a variable of App.Env that grows by one per slot.
	IncrementVar string `json:"increment_var,omitempty"`
	// FilterEnv are the node's variables that workers do not get: a name, "prefix*", "*part*", or "*" for all.
	FilterEnv []string `json:"filter_env,omitempty"`
	// StopSignal is the signal that stops a worker; empty for SIGTERM.
	StopSignal string `json:"stop_signal,omitempty"`
	// StopMessage sends a Node worker the message "shutdown" instead of the signal.
	StopMessage bool `json:"stop_message,omitempty"`
	// LeaveTree is true if only the worker's own process is signalled and killed, not its children.
	LeaveTree bool `json:"leave_tree,omitempty"`
	// Fork is true for PM2's fork mode: a Node.js worker is the primary of Node's cluster module, and exits when it has nothing left to do.
	Fork bool `json:"fork,omitempty"`
	// PM2 is true for PM2's defaults: the app's name in the variable name, and source maps in stack traces.
	PM2 bool `json:"pm2,omitempty"`
	// SendProxy is the PROXY protocol version that tells a worker other than Node.js the client's address: SendProxyV1, SendProxyV2, or empty for none.
	SendProxy string `json:"send_proxy,omitempty"`
	// Limits bound what a worker may use, with all that it starts.
	Limits Limits `json:"limits,omitzero"`
	// SecretEnv is like App.Env for values that are secret. In the configuration they are sealed; see Sealed.
	SecretEnv map[string]string `json:"secret_env,omitempty"`
	// Environment is the app file's selected environment: production for env_production. Later commands reuse it; no process depends on it.
	Environment string `json:"environment,omitempty"`
	// AsRead is what the app remembers of earlier commands, like "user=www-data". No process depends on it.
	AsRead []string `json:"typed,omitempty"`
}

// Limits bound one worker with all that it starts; zero means no limit. Memory, CPU and Tasks need cgroup v2 on the node.
type Limits struct {
	// Memory is in bytes; beyond it the kernel ends the worker.
	Memory uint64 `json:"memory_bytes,omitempty"`
	// CPU is in cores.
	CPU float64 `json:"cpu_cores,omitempty"`
	// Tasks is the number of processes and threads (count).
	Tasks uint64 `json:"tasks,omitempty"`
	// OpenFiles is the number of descriptors of each process (count).
	OpenFiles uint64 `json:"open_files,omitempty"`
}

var (
	variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	accountName  = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)
)

// IsVariableName reports whether a shell could set a variable of that name.
func IsVariableName(name string) bool { return named(variableName, maxVariable)(name) }

func (p Process) validate() error {
	if p.ManagesCluster && p.User != "" {
		return errors.New("manages_cluster: such an app runs as the node's user; leave out user")
	}
	return errors.Join(
		matches("process.user", p.User, named(accountName, maxAccount), "is not a valid user name or ID"),
		matches("process.group", p.Group, named(accountName, maxAccount), "is not a valid group name or ID"),
		matches("process.instance_var", p.InstanceVar, named(variableName, maxVariable), "cannot be the name of a variable"),
		matches("process.increment_var", p.IncrementVar, named(variableName, maxVariable), "cannot be the name of a variable"),
		oneOf("process.stop_signal", p.StopSignal, append(StopSignals(), "")...),
		oneOf("process.send_proxy", p.SendProxy, SendProxyV1, SendProxyV2, ""),
		validateList("process.filter_env", p.FilterEnv),
		matches("process.environment", p.Environment, func(name string) bool { return passable(name) && len(name) <= maxEnvironment }, "cannot be the name of an environment"),
		validateRange("process.limits.cpu_cores", p.Limits.CPU, 4096),
	)
}

// matches reports that v, where it is not empty, is not what key may hold.
func matches(key, v string, ok func(string) bool, what string) error {
	if v == "" || ok(v) {
		return nil
	}
	return fmt.Errorf("%s: %q %s", key, clip(v), what)
}

// maxEnvironment is the longest name of an environment (bytes).
const maxEnvironment = 128

// maxList is the largest number of entries of a list of names or patterns (count).
const maxList = 256

func validateList(key string, list []string) error {
	if len(list) > maxList {
		return fmt.Errorf("%s: %d entries, at most %d are allowed", key, len(list), maxList)
	}
	for _, v := range list {
		if v == "" || !passable(v) {
			return fmt.Errorf("%s: %q cannot be an entry", key, clip(v))
		}
	}
	return nil
}
