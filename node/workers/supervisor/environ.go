package supervisor

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"meshnode/node/host/processes/cgroup"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/supervisor/nodeipc"
)

// variables is an environment in the making: the last value of a name counts, in the place of the first.
type variables struct {
	values map[string]string
	order  []string
}

func (v *variables) set(name, value string) {
	if _, ok := v.values[name]; !ok {
		v.order = append(v.order, name)
	}
	v.values[name] = value
}

func (v *variables) setAll(list []string) {
	for _, kv := range list {
		name, value, _ := strings.Cut(kv, "=")
		v.set(name, value)
	}
}

// environ builds a worker's environment: the node's own without what concerns the node alone, then the app's, then ours.
func (o *Options) environ(node []string, p *workerProcess) []string {
	spec, slot := p.spec, strconv.Itoa(p.Slot)
	v := appVariables(node, spec, p.account, habits(spec, strconv.Itoa(p.Slot+p.instanceOffset)))
	p.addEnvFile(v)
	hasOwnOptions := v.values["NODE_OPTIONS"] != "" // as in Node.js, these win over an env file's
	if spec.Port > 0 {
		v.set("PORT", strconv.Itoa(spec.Port))
	}
	if name := spec.Account.IncrementVar; name != "" {
		first, _ := strconv.Atoi(v.values[name]) // what is no number counts from 0, as in PM2
		v.set(name, strconv.Itoa(first+p.Slot))
	}
	v.set("MESHNODE_APP", spec.App)
	v.set("MESHNODE_NODE", o.Node)
	v.set("MESHNODE_WORKER", spec.App+"/"+slot)
	v.set(procfs.RunVariable, p.marker)
	if spec.Account.PM2 && spec.Mode == ModeCluster && v.values["disable_source_map_support"] != "true" {
		v.set("NODE_OPTIONS", strings.TrimSpace(v.values["NODE_OPTIONS"]+" --enable-source-maps"))
	}
	movesPort := spec.Uncaught != nil && spec.Uncaught.Lacks != ""
	if movesPort {
		v.setAll(spec.Uncaught.Move.Environ())
	}
	if (spec.Mode == ModeCluster || movesPort) && o.preloads(p) {
		v.set("NODE_OPTIONS", nodeipc.NodeOptions(v.values["NODE_OPTIONS"], o.Preload))
		if o.PreloadEnviron != nil {
			v.setAll(o.PreloadEnviron(spec.App))
		}
	}
	if !hasOwnOptions && v.values["NODE_OPTIONS"] != "" {
		p.keepFileOptions(v)
	}
	return v.list()
}

func (v *variables) list() []string {
	out := make([]string, len(v.order))
	for i, k := range v.order {
		out[i] = k + "=" + v.values[k]
	}
	return out
}

// appVariables are those that an app's workers and its commands have in common.
func appVariables(node []string, spec Spec, user *account, defaults []string) *variables {
	v := &variables{values: make(map[string]string, len(node)+16)}
	for _, kv := range node {
		if !ownVariable(kv) && !filtered(kv, spec.Account.FilterEnv) && (spec.Account.Project.Name == "" || !namesUserFolder(kv)) {
			v.setAll([]string{kv})
		}
	}
	v.setAll(user.userEnv())
	v.setAll(defaults)
	v.setAll(spec.Env)
	if len(spec.Tools) > 0 {
		v.set("PATH", strings.Join(spec.Tools, ":")+":"+cmp.Or(v.values["PATH"], "/usr/local/bin:/usr/bin:/bin"))
	}
	if len(spec.Command) > 0 && strings.HasSuffix(spec.Command[0], "/node_modules/.bin/node") { // its children are to find the same Node.js
		v.set("PATH", strings.TrimSuffix(filepath.Dir(spec.Command[0])+":"+v.values["PATH"], ":"))
	}
	return v
}

// CommandEnviron is the environment of a command that runs for an app on the server node, but is no worker. The app's own variables
// take the place of defaults.
func CommandEnviron(spec Spec, node string, defaults ...string) ([]string, error) {
	user, err := lookupAccount(spec.Account)
	if err != nil {
		return nil, err
	}
	v := appVariables(os.Environ(), spec, user, defaults)
	v.set("MESHNODE_APP", spec.App)
	v.set("MESHNODE_NODE", node)
	return v.list(), nil
}

// ControlGroups are those of a supervisor's workers; nil where it has none.
func (s *Supervisor) ControlGroups() *cgroup.Groups { return s.groups }

// habits are variables that programs know from elsewhere. Those of the app's own come after them: people empty NODE_APP_INSTANCE, by which some
// libraries choose their settings.
func habits(spec Spec, instance string) []string {
	out := []string{"pm_id=" + instance, cmp.Or(spec.Account.InstanceVar, "NODE_APP_INSTANCE") + "=" + instance}
	if spec.Dir != "" {
		out = append(out, "PWD="+spec.Dir) // programs build paths from it, and the node's own is that of another folder
	}
	if spec.Account.PM2 {
		out = append(out, "name="+spec.App)
	}
	if len(spec.Command) > 0 && strings.Contains(filepath.Base(spec.Command[0]), "python") {
		out = append(out, "PYTHONUNBUFFERED=1") // else what it prints comes when a buffer is full
	}
	return out
}

// preloads reports whether a process can load the preload script. A Node.js of version 20 that may read nothing but what it is told would end over it,
// as would one whose user cannot reach it.
func (o *Options) preloads(p *workerProcess) bool {
	const locked = "--experimental-permission"
	options := slices.ContainsFunc(p.spec.Env, func(kv string) bool { return strings.HasPrefix(kv, "NODE_OPTIONS=") && strings.Contains(kv, locked) })
	return o.Preload != "" && !options && !slices.Contains(p.spec.Command, locked) && p.account.canReach(o.Preload)
}

// namesUserFolder reports whether a variable of the node would lead a project out of its own home.
func namesUserFolder(kv string) bool {
	return filtered(strings.ToUpper(kv), []string{"XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_STATE_HOME", "XDG_RUNTIME_DIR",
		"NPM_CONFIG_CACHE", "YARN_CACHE_FOLDER", "GOCACHE", "GOMODCACHE", "GOPATH", "TMP", "TEMP"})
}

// filtered reports whether the app does not want a variable of the node's.
func filtered(kv string, filter []string) bool {
	name, _, _ := strings.Cut(kv, "=")
	for _, f := range filter {
		start, open := strings.CutSuffix(f, "*")
		part, within := strings.CutPrefix(start, "*")
		if f == name || open && strings.HasPrefix(name, start) || open && within && strings.Contains(name, part) {
			return true
		}
	}
	return false
}

// ownVariable reports whether a variable concerns the node itself: its settings and the cluster key are no worker's business, and the
// sockets and channels it inherited are not theirs.
func ownVariable(kv string) bool {
	for _, p := range []string{"MESHNODE_", "_MESHNODE_", "NOTIFY_SOCKET=", "LISTEN_FDS=", "LISTEN_PID=", "LISTEN_FDNAMES=", "WATCHDOG_",
		"NODE_CHANNEL_", "NODE_UNIQUE_ID="} {
		if strings.HasPrefix(kv, p) {
			return true
		}
	}
	return false
}

// Foreign is this process's environment without what concerns the node itself: the cluster key is no business of a program that may be anything.
func Foreign() []string { return slices.DeleteFunc(os.Environ(), ownVariable) }
