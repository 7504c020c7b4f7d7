package control

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/api/findings"

	"golang.org/x/sys/unix"

	"meshnode/node/api"
	"meshnode/node/dataplane"
	"meshnode/node/supervisor"
	"meshnode/store/fsm"
)

// localWarnings are what the operator should see to on this node.
func (c *local) warnings(l api.LocalStatus, scope api.Scope) []api.Warning {
	var out []api.Warning
	for _, x := range l.Listeners {
		if x.State == api.ListenerFailed {
			kind := findings.PortTaken
			if x.Denied {
				kind = findings.PortForbidden
			}
			out = append(out, kind.New(findings.App(x.App, x.Node), x.Addr, x.Error))
		}
	}
	for _, s := range dataplane.Slots(c.sup, scope) {
		if w, failing := checkWarning(s, c.cluster.Node); failing {
			out = append(out, w)
		}
	}
	out = append(out, c.outputWarnings()...)
	out = append(out, c.records.warnings()...)
	out = append(out, c.secretWarnings(scope)...)
	out = append(out, c.exposureWarnings(scope)...)
	out = append(out, c.uncaughtWarnings()...)
	out = append(out, c.plane.Warnings(scope)...)
	out = append(out, c.configurationWarnings()...)
	out = append(out, c.refusedWarnings(l, scope)...)
	out = append(out, c.leaseWarnings(scope)...)
	out = append(out, c.o.Certificates()...)
	out = append(out, c.o.Workers.Files.Warnings()...)
	out = append(out, c.drainWarnings()...)
	out = append(out, resourceWarnings(c.cluster.Node, l.Member.Free)...)
	out = append(out, c.o.Insights.Watcher.Warnings()...)
	return findings.Merge(out)
}

// configurationWarnings are about the disk of the configuration, and how this node follows it.
func (c *local) configurationWarnings() []api.Warning {
	var out []api.Warning
	if w, full := FullDisk(c.cluster.Node, c.o.Folder.Dir); full {
		out = append(out, w)
	}
	st := c.cluster.Store.Status()
	if st.SlowDisk > 0 {
		out = append(out, findings.DiskSlow.New(findings.Subject(c.cluster.Node), st.SlowDisk.Round(100*time.Millisecond)))
	}
	if f := st.DiskFault; f != nil {
		out = append(out, findings.DiskFailing.New(findings.Subject(c.cluster.Node), f))
	}
	if f := st.Fault; f != nil {
		kind := findings.ConfigurationBehind
		if errors.Is(f, fsm.ErrCorrupt) {
			kind = findings.ConfigurationCorrupt
		}
		out = append(out, kind.New(findings.Subject(c.cluster.Node), f))
	}
	return out
}

// leastFree is how little room there is on the disk of the data folder when it counts as full (bytes): less than one file of the log may grow by.
const leastFree = 1 << 20

// FullDisk warns of a disk that takes nothing more; node has its data folder there.
func FullDisk(node, dir string) (api.Warning, bool) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil || s.Bavail*uint64(s.Bsize) >= leastFree {
		return api.Warning{}, false
	}
	return findings.DiskFull.New(findings.Subject(node), s.Bavail*uint64(s.Bsize)>>10, dir), true
}

// leaseWarnings say what is to run here once in the cluster, and may not: it could run elsewhere.
func (c *local) leaseWarnings(scope api.Scope) []api.Warning {
	var out []api.Warning
	for name, app := range scope.In(c.cluster.State()) {
		if !app.Stopped && c.o.Workers.Given(app) > c.o.Workers.Wanted(app) {
			out = append(out, findings.NoLease.New(findings.App(name, c.cluster.Node)))
		}
	}
	return out
}

// outputWarnings are about what workers print and nobody can store.
func (c *local) outputWarnings() []api.Warning {
	var out []api.Warning
	for _, x := range c.sup.Logs().Troubles() {
		kind := findings.LogsLost
		if errors.Is(x.Err, fs.ErrPermission) {
			kind = findings.LogsForbidden
		}
		out = append(out, kind.New(findings.App(x.App, c.cluster.Node), x.Lost, x.Path, x.Err))
	}
	return out
}

// secretWarnings say which apps cannot run here because their secrets cannot be opened.
func (c *local) secretWarnings(scope api.Scope) []api.Warning {
	var out []api.Warning
	for name, app := range scope.In(c.cluster.State()) {
		if _, err := c.keys.Secrets(app); err != nil {
			out = append(out, findings.SecretUnreadable.New(findings.App(name, c.cluster.Node), err))
		}
	}
	return out
}

// uncaughtWarnings say which Node.js apps bind their ports past meshnode here, what became of them, and how to mend it.
func (c *local) uncaughtWarnings() []api.Warning {
	var out []api.Warning
	all := c.sup.Uncaught()
	for _, app := range slices.Sorted(maps.Keys(all)) {
		out = append(out, uncaughtWarning(app, c.cluster.Node, all[app]))
	}
	return out
}

func uncaughtWarning(app, node string, u supervisor.Uncaught) api.Warning {
	addrs := u.Wanted()
	where := strings.Join(addrs, ", ")
	if where == "" {
		where = "its port"
	}
	port := "PORT"
	if len(addrs) > 0 {
		port = addrs[0][strings.LastIndexByte(addrs[0], ':')+1:]
	}
	kind := findings.PortRelayed
	if u.Alone {
		kind = findings.PortIgnored
	} else if u.Seen {
		kind = findings.PortNotBalanced
	}
	return kind.New(findings.App(app, node), where, port)
}
