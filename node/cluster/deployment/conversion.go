package deployment

import (
	"cmp"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

// Convert records in the apps what the servers' answer to the query allows.
func Convert(wanted []DesiredApp, renamed map[string]string, state *spec.Cluster, query api.ObstacleQuery, found api.Obstacles) {
	for _, name := range query.RootApps {
		if hasFailedAsOwnUser(state, name) {
			found.Loss = cmp.Or(found.Loss, "its previous release has failed with its own user")
		}
	}
	for _, w := range wanted {
		if old := state.Apps.Get(w.App.Name); old.Process.User != "" &&
			!old.Stopped &&
			!old.Bundle.IsZero() &&
			!old.HasOwnUser() {
			found.Loss = cmp.Or(found.Loss, "the workers of "+old.Name+" run as "+old.Process.User+", and would lose their files meanwhile")
		}
	}
	for i, w := range wanted {
		p := w.App.Protection()
		if query.Project != "" && found.IsAffected && !w.App.Bundle.IsZero() {
			p.HasOwnUser, p.RootReason = found.Loss == "", spec.Clip(found.Loss, spec.MaxWhyBytes)
		}
		if site := cmp.Or(renamed[w.App.Name], w.App.Name); slices.Contains(query.OpenSites, site) {
			p.IsClosed, p.OutsideClient = found.Clients[site] == "", found.Clients[site]
		}
		wanted[i].App = w.App.WithProtection(p)
	}
}

// NewObstacleQuery returns what the servers must say before the apps of a deploy get their own user and closed ports.
func NewObstacleQuery(wanted []DesiredApp, renamed map[string]string, state *spec.Cluster) (query api.ObstacleQuery) {
	hasNewFiles := true // only they replace every worker
	for _, w := range wanted {
		app, old := w.App, state.Apps.Get(cmp.Or(renamed[w.App.Name], w.App.Name))
		p := app.Protection()
		// A client that comes rarely may not have come since the node's last start.
		if state.HasUndecidedPort(app) &&
			!app.Stopped &&
			(p.OutsideClient == "" || p.OutsideClient == spec.UnknownClient) {
			query.OpenSites = append(query.OpenSites, old.Name)
		}
		if app.Bundle.IsZero() || app.Stopped {
			continue
		}
		hasNewFiles = hasNewFiles && app.Bundle.Name != old.Bundle.Name
		if !p.HasOwnUser && app.RunsAsNode() {
			query.Project = app.Bundle.Project
			query.Programs = append(query.Programs, app.Command[0])
			if old.Name != "" {
				query.RootApps = append(query.RootApps, old.Name)
			}
		}
	}
	if !hasNewFiles || state.Settings[spec.SettingIsolation] != "" {
		query.Project, query.RootApps = "", nil
	}
	return query
}

// hasFailedAsOwnUser reports whether the app's last change was a conversion that has been undone. The next deploy then gets through.
func hasFailedAsOwnUser(state *spec.Cluster, name string) bool {
	current := state.Apps.Get(name)
	var last spec.App
	for _, past := range state.History[name] {
		if past.App.Release > last.Release && past.App.Bundle.Name != current.Bundle.Name {
			last = past.App
		}
	}
	return last.HasOwnUser() && current.Protection().RootReason == ""
}

// ListUnconverted says why an app's last deploy has left its user or its port as they were.
func ListUnconverted(state *spec.Cluster, app spec.App) (out []api.Warning) {
	p := app.Protection()
	if p.RootReason != "" && app.RunsAsNode() && state.Settings[spec.SettingIsolation] == "" {
		out = append(out, findings.RootKept.New(findings.Subject(app.ProjectName()), p.RootReason))
	}
	switch {
	case p.OutsideClient == "" || app.Stopped || !state.HasUndecidedPort(app):
	case p.OutsideClient == spec.UnknownClient:
		out = append(out, findings.OwnPortUnknown.New(findings.App(app.Name)))
	default:
		out = append(out, findings.OwnPortKept.New(findings.About{App: app.Name, Subject: p.OutsideClient}))
	}
	return out
}

// ListConversionNotes says what a deploy changes about the users and ports of apps that have run before.
func ListConversionNotes(wanted []DesiredApp, before *spec.Cluster) (notes []string) {
	for _, w := range wanted {
		app := w.App
		old, exists := before.Apps.Lookup(app.Name)
		if exists &&
			app.HasOwnUser() &&
			!old.HasOwnUser() &&
			app.RunsAsNode() {
			notes = append(notes, app.Name+" gets its project's own user in place of root; user: root, or -user root, keeps that")
		}
		if exists && app.Protection().IsClosed && !old.Protection().IsClosed {
			notes = append(notes, app.Name+": its own port is closed to other machines now, as none has used it; own_port: true opens it")
		}
		for _, finding := range ListUnconverted(before, app) {
			if note := finding.What + "; " + finding.Remedy; !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	return notes
}
