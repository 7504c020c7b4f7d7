package dataplane

import (
	"strconv"
	"time"

	"meshnode/node/portable/api/findings"

	"meshnode/balancer"
	"meshnode/node/portable/api"
)

// listSuspects returns the live workers (routes.taking) and peers that get almost no requests because they fail more often than usual.
func (p *Plane) listSuspects(app string, now time.Time) []api.Suspect {
	picker := p.Balancer.Lookup(app)
	if picker == nil {
		return nil
	}
	var out []api.Suspect
	for _, s := range picker.Suspects(now) {
		suspect := api.Suspect{Node: s.Target.ID, Failed: s.FailureRate, Usual: s.BaselineRate}
		if s.Target.Kind == balancer.KindWorker {
			w, ok := p.routes.taking(s.Target.ID)
			if !ok {
				continue
			}
			suspect.Node, suspect.Worker = p.cluster.Node, strconv.Itoa(w.Slot)
		}
		out = append(out, suspect)
	}
	return out
}

// suspectWarnings omits numbers, so that identical warnings from several servers merge into one.
func (p *Plane) suspectWarnings(now time.Time) []api.Warning {
	var out []api.Warning
	for app := range p.cluster.State().Apps.Names() {
		for _, s := range p.listSuspects(app, now) {
			name := app
			if s.Worker != "" {
				name += "/" + s.Worker
			}
			out = append(out, findings.Suspect.New(findings.About{App: app, Subject: s.Node}, name))
		}
	}
	return out
}
