package doctor

import (
	"cmp"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

// adviseOnScaling says what holds each app back. It is advice, because a package proves no fault.
func (d *Doctor) adviseOnScaling() (advice []api.Warning) {
	c := d.opts.Joiner.Cluster
	state, sizes := c.State(), make(map[string]int)
	for _, app := range state.Apps.All() {
		sizes[app.ProjectName()]++
	}
	for name, app := range state.Apps.All() {
		hasSiblings := sizes[app.ProjectName()] > 1
		m := cmp.Or(evidence.DescribeConflict(app, spec.App{}, c.CountAlive(), hasSiblings), evidence.DescribeChoice(app, hasSiblings))
		if m.What != "" && !app.Stopped {
			advice = append(advice, findings.KeepsState.New(findings.App(name), m.What, m.JoinAdvice()))
		}
	}
	return advice
}
