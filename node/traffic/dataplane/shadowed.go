package dataplane

import (
	"context"
	"errors"
	"slices"
	"syscall"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

// A service is shadowed if another program has its address on this server, such as the database from before a move. Workers here would
// use that program, so they get no clients. A service that no server can open has never been in use, and holds nothing back.

func (p *Plane) updateShadowed(ctx context.Context) {
	r, apps := p.routes, p.cluster.State().Apps
	var shadowed, unused []string
	for k, err := range r.faults() {
		_, _, port, _ := parseListenAddr(keyToAddr(k.key))
		_, isOurs := r.findPortOwner(port)
		app := apps.Get(k.app)
		isTaken := errors.Is(err, syscall.EADDRINUSE) && !isOurs && slices.Contains(app.Listen, keyToAddr(k.key))
		if !isTaken ||
			app.Stopped ||
			!app.IsService() ||
			app.IsPreview() { // no other app uses a preview's database
			continue
		}
		isInUse, isSure := p.isServiceInUse(ctx, k.app)
		if isInUse || (!isSure && !slices.Contains(p.unusedServices, k.app)) {
			shadowed = append(shadowed, k.app)
		} else {
			unused = append(unused, k.app)
		}
	}
	p.unusedServices = unused
	slices.Sort(shadowed)
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Equal(shadowed, r.shadowed) {
		return
	}
	r.shadowed = shadowed
	for app := range r.ready {
		r.publish(app)
	}
	p.onReadyChange()
}

// isHeldBack reports whether an app's workers here get no clients. The caller holds r.mu.
func (r *routes) isHeldBack(name string) bool {
	if len(r.shadowed) == 0 {
		return false
	}
	app := r.cluster.State().Apps.Get(name)
	// An app that cannot serve elsewhere does not go down for another project's service.
	mayUse := func(service string) bool {
		project := r.cluster.State().Apps.Get(service).Bundle.Project
		return project == "" ||
			project == app.Bundle.Project ||
			(app.Placement.Total != 1 && !app.HasOneServer())
	}
	return app.Tier() != spec.TierData && !app.IsFileServer() && !slices.Contains(r.shadowed, name) &&
		slices.ContainsFunc(r.shadowed, mayUse)
}

func (r *routes) listShadowedWarnings() (out []api.Warning) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, app := range r.shadowed {
		out = append(out, findings.ServiceShadowed.New(findings.App(app, r.cluster.Node)))
	}
	return out
}
