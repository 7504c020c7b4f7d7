package control

import (
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

// adviseOnOwnPort reports a site's port that is open by default. It is no finding of status, which would alarm after an upgrade.
func (c *overview) adviseOnOwnPort(app spec.App) []api.Warning {
	state := c.cluster.State()
	if app.Web.OwnPortOpen && len(app.Borrowed) > 0 && !app.IsStaged() {
		return []api.Warning{findings.OwnPortTaken.New(findings.App(app.Name), app.Borrowed[0])}
	}
	what := state.ApplyOwnPorts(app).DescribeOpenPort(c.appBind, state.Setting(spec.SettingHTTPPort))
	if what == "" {
		return nil
	}
	return []api.Warning{findings.OwnPortOpen.New(findings.App(app.Name), what)}
}

// AdviseOnOwnPorts lists the sites whose ports are open by default.
func (c *Control) AdviseOnOwnPorts() (advice []api.Warning) {
	for _, app := range c.view.cluster.State().Apps.All() {
		advice = append(advice, c.view.adviseOnOwnPort(app)...)
	}
	return advice
}
