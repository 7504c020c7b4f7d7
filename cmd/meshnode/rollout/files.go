package rollout

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/reconcile"
	"meshnode/store/spec"
)

// CheckFiles refuses a plan that would start an app away from the files that it has written, unless LeaveFiles allows that. The notes say
// where files stay behind, and where a newly pinned app stays.
func (p Plan) CheckFiles() (notes []string, err error) {
	for _, c := range p.Changes {
		app, old := c.Want, c.Before
		if old.Name == "" {
			old = p.current.Apps[p.Renamed[c.App]]
		}
		isMoved := c.Action == ActionCreate || !reflect.DeepEqual(old.Placement, app.Placement) ||
			!slices.Equal(old.Bundle.SharedPaths, app.Bundle.SharedPaths)
		if !isMoved && !old.Stopped || !app.HasOwnFiles() {
			continue
		}
		note, refusal := p.checkApp(old, app)
		if note == "" && refusal == nil && app.Placement.Pinned && !old.Placement.Pinned && app.Placement.Single() {
			note = describePin(app, p.current.Data.ServersOf(app.Bundle))
		}
		if note != "" {
			notes = append(notes, note)
		}
		err = errors.Join(err, refusal)
	}
	return notes, err
}

// WarnOfRestore names the files that the apps of a snapshot will be away from. A pinned app that does not exist returns to its Placed.
func WarnOfRestore(current Cluster, saved []spec.App) (notes []string) {
	p := Plan{Options: Options{LeaveFiles: true}, current: current}
	for _, app := range saved {
		old := current.Apps[app.Name]
		if old.Bundle.Project == app.Bundle.Project {
			app.Placed = old.Placed
		} else if !app.Placement.Pinned {
			app.Placed = nil
		}
		if old.Stopped || old.Bundle.Project != app.Bundle.Project { // another app may have had its files meanwhile
			old = spec.App{}
		}
		if note, _ := p.checkApp(old, app); note != "" && app.HasOwnFiles() {
			notes = append(notes, note)
		}
	}
	return notes
}

func (p Plan) checkApp(old, app spec.App) (note string, err error) {
	homes, after := p.current.Data.ServersOf(app.Bundle), p.predictServers(app)
	isAfter := func(node string) bool { _, runs := after[node]; return runs }
	gainsPin := app.Placement.Pinned && !old.Placement.Pinned
	left := slices.DeleteFunc(slices.Clone(homes), func(node string) bool {
		return isAfter(node) || old.Name != "" && !old.Stopped && !gainsPin && !p.ranOn(old, node) // it was away from those before
	})
	paths, to := strings.Join(app.Bundle.SharedPaths, ", "), strings.Join(slices.Sorted(maps.Keys(after)), ", ")
	keepsSome := slices.ContainsFunc(homes, isAfter)
	// The operator has chosen among the servers with files, or has allowed the app to move.
	isChosen := keepsSome && (!app.Placement.Pinned || old.Stopped || !old.Placement.Pinned && len(app.Placement.Nodes) > 0) ||
		app.LooksLikeStep() && len(app.Placement.Nodes) > 0 ||
		app.Placement.Once() && slices.ContainsFunc(homes, func(node string) bool { return p.allows(app, node) })
	switch {
	case len(left) == 0:
		return "", nil
	case len(after) == 0:
		return "", api.Errorf(api.CodeConflict, "bring that server back; to go on without the files, name another one and add -leave-files",
			"%s cannot start: its files (%s) are on %s, which is down or drained", app.Name, paths, strings.Join(left, ", "))
	case p.LeaveFiles || isChosen:
		return "warning: " + app.DescribeLeftFiles(left), nil
	}
	return "", api.Errorf(api.CodeConflict, fmt.Sprintf("keep it there with on: { node: %s } or -on-node; or go on without them: "+
		"-leave-files",
		left[0]), "nothing was changed: %s would run on %s, and its files (%s) on %s would stay behind", app.Name, to, paths,
		strings.Join(left, ", "))
}

func describePin(app spec.App, homes []string) string {
	paths := strings.Join(app.Bundle.SharedPaths, ", ")
	where := fmt.Sprintf("on its server, which gets its shared files (%s)", paths)
	if len(homes) > 0 {
		where = fmt.Sprintf("on %s, where its shared files are (%s)", strings.Join(homes, ", "), paths)
	}
	return fmt.Sprintf("%s is pinned: it stays %s, also while that one is away; pinned: false, or -pinned=false, lets it go on "+
		"without them",
		app.Name, where)
}

// ranOn reports whether an app has had workers on a server.
func (p Plan) ranOn(old spec.App, node string) bool {
	if old.Placement.Total > 0 {
		return old.Placed[node] > 0
	}
	return p.allows(old, node)
}

// allows reports whether a server may run an app once it is up and not drained.
func (p Plan) allows(app spec.App, node string) bool {
	return slices.ContainsFunc(p.current.Servers, func(m api.MemberStatus) bool {
		return m.Node == node && m.Status != "left" && (!m.NoWorkers || m.Drained) && m.MayRun(app)
	})
}

// predictServers returns the servers that would run an app, as the leader chooses them. The numbers of workers are 0 without a total.
func (p Plan) predictServers(app spec.App) map[string]int {
	hosts, everywhere := FindHosts(p.current.Servers, app), make(map[string]int)
	for _, m := range p.current.Servers {
		isAway := p.allows(app, m.Node) && !slices.ContainsFunc(hosts, func(h reconcile.Host) bool { return h.Name == m.Node })
		if isAway && app.Placement.Pinned && app.Placed[m.Node] > 0 {
			hosts = append(hosts, reconcile.Host{Name: m.Node, Away: true})
		}
		if p.allows(app, m.Node) {
			everywhere[m.Node] = 0
		}
	}
	if app.Placement.Total == 0 {
		return everywhere
	}
	homes := slices.DeleteFunc(p.current.Data.ServersOf(app.Bundle), func(node string) bool { return !p.allows(app, node) })
	return reconcile.Spread(app.Placement.Total, app.Placed, reconcile.NearFiles(hosts, app, homes, maps.All(p.current.Apps)))
}
