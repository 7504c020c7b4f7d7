package leader

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/quorum"
	"meshnode/store/spec"
)

// holdingRaft keeps apps with state on their servers before it adds a new one. Until then, that has no configuration, and runs nothing.
type holdingRaft struct {
	*store.Store
	leader *Leader

	reports    map[string]api.LocalStatus
	gatheredAt time.Time
	postponed  map[string]time.Time // until when a new server is left out, by ID
}

// maxReportAge lets servers that join together share one scan.
const maxReportAge = time.Second

const postponement = 3 * time.Second

// AddServer fails if an app cannot be held yet, as during its deploy.
func (r *holdingRaft) AddServer(ctx context.Context, server quorum.Server) error {
	isKnown := slices.ContainsFunc(r.Servers(), func(other quorum.Server) bool { return other.ID == server.ID })
	if !isKnown {
		err := r.holdApps(ctx, server)
		if err != nil {
			r.postponed[server.ID] = time.Now().Add(postponement)
			return err
		}
	}
	return r.Store.AddServer(ctx, server)
}

// listMembers leaves out a server that has to wait, so that it holds up no other change.
func (r *holdingRaft) listMembers() []quorum.Member {
	maps.DeleteFunc(r.postponed, func(_ string, until time.Time) bool { return time.Now().After(until) })
	return slices.DeleteFunc(r.leader.listCandidates(r.Store), func(m quorum.Member) bool { return !r.postponed[m.ID].IsZero() })
}

func (r *holdingRaft) holdApps(ctx context.Context, joining quorum.Server) error {
	view, c := r.leader.cluster, r.State()
	member, _ := view.MemberByID(joining.ID)
	var apps []spec.App
	for _, app := range c.Apps.All() {
		if evidence.MaySpread(app) && app.Placement.Allows(member.Name, member.Zone, member.Tags) {
			apps = append(apps, app)
		}
	}
	if len(apps) == 0 {
		return nil
	}

	if time.Since(r.gatheredAt) > maxReportAge {
		r.reports = r.leader.opts.GatherStatus(ctx, api.Scope{Brief: true, Data: true})
		r.gatheredAt = time.Now()
	}
	for _, app := range apps {
		servers := r.listServers(app, r.reports)
		data := findLoneData(c, app, servers, r.reports)
		reason := evidence.FindHold(app, len(servers), data)
		if reason == "" || len(servers) == 0 {
			continue
		}

		put := fsm.Put{App: evidence.Hold(app, servers, reason), PrevModified: app.Modified, Time: time.Now().Unix()}
		_, err := r.Apply(ctx, fsm.Command{Put: &put})
		if err != nil {
			return fmt.Errorf("keep %s on its servers: %w", app.Name, err)
		}
		r.leader.log.Info("an app stays on its servers", "app", app.Name, "reason", reason)
	}
	return nil
}

// listServers returns the permanent servers that run an app, or would if they were up.
func (r *holdingRaft) listServers(app spec.App, reports map[string]api.LocalStatus) []string {
	names := slices.Sorted(slices.Values(r.leader.cluster.PermanentNames()))
	return slices.DeleteFunc(names, func(name string) bool {
		report, isUp := reports[name]
		neverHasWorkers := report.Member.NoWorkers && !report.Member.Drained
		return isUp && (neverHasWorkers || !report.Member.MayRun(app))
	})
}

// findLoneData returns the data of an app if only one of its servers has any.
func findLoneData(c *spec.Cluster, app spec.App, servers []string, reports map[string]api.LocalStatus) (data []string) {
	holders := 0
	for _, name := range servers {
		paths := c.Data[app.Bundle.Project][name]
		if report, isUp := reports[name]; isUp {
			paths = report.OwnData[app.Bundle.Project]
		}

		paths = slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
			if spec.IsFound(path) {
				return !app.MayUseFoundData(c.Apps.All())
			}
			return !app.Bundle.Overlaps(path)
		})
		if len(paths) > 0 {
			data = paths
			holders++
		}
	}
	if holders != 1 {
		return nil
	}
	return data
}
