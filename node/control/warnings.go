package control

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api/findings"

	"golang.org/x/sys/unix"

	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/supervisor"
	"meshnode/store/fsm"
)

func (c *localController) collectWarnings(status api.LocalStatus, scope api.Scope) []api.Warning {
	var out []api.Warning
	for _, listener := range status.Listeners {
		if listener.State == api.ListenerFailed {
			kind := findings.PortTaken
			if listener.Denied {
				kind = findings.PortForbidden
			}
			out = append(out, kind.New(findings.App(listener.App, listener.Node), listener.Addr, listener.Error))
		}
	}
	for _, s := range dataplane.Slots(c.sup, scope) {
		if w, failing := workerCheckWarning(s, c.cluster.Node); failing {
			out = append(out, w)
		}
	}
	out = append(out, c.lostLogWarnings()...)
	out = append(out, c.trail.Warnings()...)
	out = append(out, c.unreadableSecretWarnings(scope)...)
	out = append(out, c.exposureWarnings(scope)...)
	out = append(out, c.portBypassWarnings()...)
	for _, w := range c.plane.Warnings(scope) {
		if w.Code == api.FindingConfined { // it quotes a path, and the app's output
			app := c.cluster.State().Apps.Get(w.App)
			for _, text := range []*string{&w.What, &w.Template, &w.Subject} {
				*text = c.insights.redactSecrets(app, *text)
			}
		}
		out = append(out, w)
	}
	out = append(out, c.storeWarnings()...)
	out = append(out, c.refusedWarnings(status, scope)...)
	out = append(out, c.leaseWarnings(scope)...)
	out = append(out, c.certWarnings()...)
	out = append(out, c.dnsWarnings()...)
	out = append(out, c.workers.Data.Warnings()...)
	out = append(out, c.databases.ListLocalFindings()...)
	out = append(out, c.copier.ListFindings(c.workers.Data.OwnData())...)
	out = append(out, c.drainWarnings()...)
	out = append(out, resourceWarnings(c.cluster.Node, status.Member.Free)...)
	out = append(out, c.insights.Watcher.Warnings()...)
	return findings.Merge(out)
}

func (c *localController) storeWarnings() []api.Warning {
	var out []api.Warning
	if w, full := FullDiskWarning(c.cluster.Node, c.dataDir); full {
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

// minFreeDisk is the free space in bytes below which a disk counts as full. A single log file can grow by that much.
const minFreeDisk = 1 << 20

// FullDiskWarning returns a warning and true if the disk that holds dir, the node's data folder, is full.
func FullDiskWarning(node, dir string) (api.Warning, bool) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil || s.Bavail*uint64(s.Bsize) >= minFreeDisk {
		return api.Warning{}, false
	}
	return findings.DiskFull.New(findings.Subject(node), s.Bavail*uint64(s.Bsize)>>10, dir), true
}

// leaseWarnings reports the single-instance apps that are assigned to this node but may not start, as they could be running elsewhere.
func (c *localController) leaseWarnings(scope api.Scope) []api.Warning {
	var out []api.Warning
	for name, app := range scope.Select(c.cluster.State()) {
		if !app.Stopped && c.workers.AssignedCount(app) > c.workers.WantedCount(app) {
			out = append(out, findings.NoLease.New(findings.App(name, c.cluster.Node)))
		}
	}
	return out
}

func (c *localController) lostLogWarnings() []api.Warning {
	var out []api.Warning
	for _, failure := range c.sup.Logs().Troubles() {
		kind := findings.LogsLost
		if errors.Is(failure.Err, fs.ErrPermission) {
			kind = findings.LogsForbidden
		}
		out = append(out, kind.New(findings.App(failure.App, c.cluster.Node), failure.Lost, failure.Path, failure.Err))
	}
	return out
}

func (c *localController) unreadableSecretWarnings(scope api.Scope) []api.Warning {
	var out []api.Warning
	for name, app := range scope.Select(c.cluster.State()) {
		if _, err := c.keys.Secrets(app); err != nil {
			out = append(out, findings.SecretUnreadable.New(findings.App(name, c.cluster.Node), err))
		}
	}
	return out
}

// portBypassWarnings reports the Node.js apps that bind their ports directly, because meshnode did not catch their listen calls.
func (c *localController) portBypassWarnings() []api.Warning {
	var out []api.Warning
	all := c.sup.Uncaught()
	for _, app := range slices.Sorted(maps.Keys(all)) {
		out = append(out, portBypassWarning(app, c.cluster.Node, all[app]))
	}
	unsupported := c.sup.ListUnsupportedNodes()
	for _, app := range slices.Sorted(maps.Keys(unsupported)) {
		out = append(out, findings.NodeUnsupported.New(findings.App(app, c.cluster.Node), unsupported[app]))
	}
	return out
}

// portBypassWarning picks the wording. u.Alone: the app ignores PORT, so one worker runs. u.Seen: no two workers have collided yet.
func portBypassWarning(app, node string, u supervisor.Uncaught) api.Warning {
	addrs := u.Wanted()
	addrList := strings.Join(addrs, ", ")
	if addrList == "" {
		addrList = "its port"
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
	return kind.New(findings.App(app, node), addrList, port)
}
