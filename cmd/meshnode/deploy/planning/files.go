package planning

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/workers/reconcile"
	"meshnode/store/spec"
)

// CheckFiles rejects a plan that would start an app on a server without the files it has written, unless LeaveFiles is set. The notes
// report files that are left behind, and the server of each app that becomes pinned (tied to the disk that holds its files).
func (p Plan) CheckFiles() (notes []string, err error) {
	after := p.listAppsAfter()
	for _, c := range p.Changes {
		app, old := c.Want, c.Before
		if old.Name == "" {
			old = p.current.Apps[p.Renamed[c.App]]
		}
		err = errors.Join(err, p.checkMissing(old, app), p.checkSplit(old, app))
		isMoved := c.Action == ActionCreate || !reflect.DeepEqual(old.Placement, app.Placement) ||
			!slices.Equal(old.Bundle.SharedPaths, app.Bundle.SharedPaths)
		if len(p.current.Data[app.Bundle.Project]) > 0 && app.OwnsFoundData(after) {
			app = app.WithFoundData(p.current.Data)
		}
		mayLandElsewhere := isMoved || old.Stopped
		if !mayLandElsewhere || !app.HasOwnFiles() {
			continue
		}
		note, appErr := p.checkApp(old, app)
		becomesPinned := app.Placement.Pinned && !old.Placement.Pinned && app.Placement.IsSingle()
		hasNoRemark := note == "" && appErr == nil
		if hasNoRemark && becomesPinned && !app.IsPreview() {
			note = describePin(app, p.current.Data.ServersOf(app.Bundle))
		}
		if note != "" {
			notes = append(notes, note)
		}
		err = errors.Join(err, appErr)
	}
	return notes, err
}

// checkMissing refuses to move an app that waits for its files, because it would start without them.
func (p Plan) checkMissing(old, app spec.App) error {
	stays := app.HasOneServer() && slices.Equal(old.Placement.Nodes, app.Placement.Nodes)
	if p.LeaveFiles || !old.HasOneServer() || stays {
		return nil
	}
	for _, lost := range p.current.Missing {
		if lost.Concerns(old) && (old.Placed[lost.Node] > 0 || slices.Contains(old.Placement.Nodes, lost.Node)) {
			return api.Errorf(api.CodeConflict, "take them from their last copy: meshnode data restore "+api.ShellQuote(old.Name)+
				" -to NAME; or go on without them: -leave-files", "nothing was changed: %s would start without %s", app.Name, lost)
		}
	}
	return nil
}

func (p Plan) listAppsAfter() iter.Seq2[string, spec.App] {
	apps := maps.Collect(maps.All(p.current.Apps))
	for _, c := range p.Changes {
		apps[c.App] = c.Want
	}
	return maps.All(apps)
}

// RestoreWarnings lists the files that restoring the saved apps would leave behind. Placed holds an app's workers by server.
func RestoreWarnings(current Cluster, saved []spec.App) (notes []string) {
	p := Plan{Options: Options{LeaveFiles: true}, current: current}
	for _, app := range saved {
		old := current.Apps[app.Name]
		if old.Bundle.Project == app.Bundle.Project {
			app.Placed = old.Placed
		} else if !app.Placement.Pinned {
			app.Placed = nil
		}
		if old.Stopped || old.Bundle.Project != app.Bundle.Project { // another app may have used the files meanwhile
			old = spec.App{}
		}
		app = app.WithFoundData(current.Data)
		if note, _ := p.checkApp(old, app); note != "" && app.HasOwnFiles() {
			notes = append(notes, note)
		}
	}
	return notes
}

func (p Plan) checkApp(old, app spec.App) (note string, err error) {
	dataNodes := p.current.Data.ServersOf(app.Bundle)
	targets := p.predictServers(app)
	isTarget := func(node string) bool {
		_, runs := targets[node]
		return runs
	}
	wasRunning := old.Name != "" && !old.Stopped
	gainsPin := app.Placement.Pinned && !old.Placement.Pinned
	abandoned := slices.DeleteFunc(slices.Clone(dataNodes), func(node string) bool {
		ranWithout := wasRunning && !gainsPin && !p.hasRunOn(old, node)
		return isTarget(node) || ranWithout
	})
	paths := spec.DescribePaths(app.Bundle.SharedPaths)
	to := strings.Join(slices.Sorted(maps.Keys(targets)), ", ")
	keepsSome := slices.ContainsFunc(dataNodes, isTarget)
	// Only warn if the operator has chosen among the servers with files, named a run-once step's server, or allowed the app to move.
	namesServers := len(app.Placement.Nodes) > 0
	pinsToNamed := !old.Placement.Pinned && namesServers
	mayChoose := !app.Placement.Pinned || old.Stopped || pinsToNamed
	choosesAmong := keepsSome && mayChoose
	placesStep := app.LooksLikeStep() && namesServers
	mayReturn := app.Placement.IsMovableSingle() && slices.ContainsFunc(dataNodes, func(node string) bool { return p.mayRunOn(app, node) })
	isChosen := choosesAmong || placesStep || mayReturn
	leavesLostServers := p.NamesServer && !slices.ContainsFunc(abandoned, p.isUp)
	switch {
	case len(abandoned) == 0:
		return "", nil
	case len(targets) == 0:
		return "", api.Errorf(api.CodeConflict, "bring that server back; to go on without the files, name another one and add -leave-files",
			"%s cannot start: its files (%s) are on %s, which is down or drained", app.Name, paths, strings.Join(abandoned, ", "))
	case p.LeaveFiles || isChosen || leavesLostServers:
		return "warning: " + app.DescribeLeftFiles(abandoned) + "; to fetch them: meshnode data move " + api.ShellQuote(app.Name) +
			" -to " + api.ShellQuote(slices.Sorted(maps.Keys(targets))[0]), nil
	}
	remedy := fmt.Sprintf("keep it there with on: { node: %s } or -on-node; ", abandoned[0])
	switch {
	case old.Name == "":
	case len(dataNodes) > 1 && len(app.Placement.Nodes) == 0:
		remedy = fmt.Sprintf("first bring them together: meshnode data move %s; ", api.ShellQuote(old.Name))
	default:
		remedy += fmt.Sprintf("take them along: meshnode data move %s -to %s; ", api.ShellQuote(old.Name),
			api.ShellQuote(slices.Sorted(maps.Keys(targets))[0]))
	}
	return "", api.Errorf(api.CodeConflict, remedy+"or go on without them: -leave-files",
		"nothing was changed: %s would run on %s, and its files (%s) on %s would stay behind", app.Name, to, paths,
		strings.Join(abandoned, ", "))
}

func (p Plan) isUp(node string) bool {
	return slices.ContainsFunc(p.current.Servers, func(m api.MemberStatus) bool { return m.Node == node && m.Status == "alive" })
}

func describePin(app spec.App, dataNodes []string) string {
	paths := spec.DescribePaths(app.Bundle.SharedPaths)
	where := fmt.Sprintf("on its server, which gets its shared files (%s)", paths)
	if len(dataNodes) > 0 {
		where = fmt.Sprintf("on %s, where its shared files are (%s)", strings.Join(dataNodes, ", "), paths)
	}
	return fmt.Sprintf("%s is pinned: it stays %s, even if that server is down; pinned: false or -pinned=false lets it move without them",
		app.Name, where)
}

func (p Plan) hasRunOn(old spec.App, node string) bool {
	if old.Placement.Total > 0 {
		return old.Placed[node] > 0
	}
	return p.mayRunOn(old, node)
}

// mayRunOn reports whether a server may run an app once it is up and not drained.
func (p Plan) mayRunOn(app spec.App, node string) bool {
	return slices.ContainsFunc(p.current.Servers, func(m api.MemberStatus) bool {
		if m.Node != node || m.Status == "left" {
			return false
		}
		takesWorkers := !m.NoWorkers || m.Drained
		return takesWorkers && m.MayRun(app)
	})
}

// predictServers returns the worker count per server that the leader would choose. Counts are 0 if the app has no Placement.Total.
func (p Plan) predictServers(app spec.App) map[string]int {
	hosts, allowed := FindHosts(p.current.Servers, app), make(map[string]int)
	for _, m := range p.current.Servers {
		isAway := p.mayRunOn(app, m.Node) && !slices.ContainsFunc(hosts, func(h reconcile.Host) bool { return h.Name == m.Node })
		if isAway && app.Placement.Pinned && app.Placed[m.Node] > 0 {
			hosts = append(hosts, reconcile.Host{Name: m.Node, Unavailable: true})
		}
		if p.mayRunOn(app, m.Node) {
			allowed[m.Node] = 0
		}
	}
	if app.Placement.Total == 0 {
		return allowed
	}
	dataNodes := slices.DeleteFunc(p.current.Data.ServersOf(app.Bundle), func(node string) bool { return !p.mayRunOn(app, node) })
	return reconcile.Spread(app.Placement.Total, app.Placed, reconcile.ApplyFileAffinity(hosts, app, dataNodes, maps.All(p.current.Apps)))
}
