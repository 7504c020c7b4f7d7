package control

import (
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api/findings"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// exposureWarnings reports the ports of well-known services and of access-restricted sites that are open on all interfaces.
func (c *localController) exposureWarnings(scope api.Scope) []api.Warning {
	var out []api.Warning
	scan := c.sup.NewPortScan()
	for name, app := range scope.Select(c.cluster.State()) {
		app = c.cluster.State().ApplyOwnPorts(app)
		for _, e := range app.Exposures(c.appBind) {
			out = append(out, findings.ServiceExposed.New(findings.App(name), e.What, e.Remedy))
		}
		if what := app.DescribeBypass(c.appBind, c.cluster.State().Setting(spec.SettingHTTPPort), false); what != "" {
			out = append(out, findings.OwnPortExposed.New(findings.About{App: name, Sites: true}, what))
		}
		if port := findExposedPort(scan, app); port != 0 {
			kind, keys := findings.ProgramExposed, strings.Join(app.Web.GuardKeys(), ", ")
			if keys != "" {
				kind = findings.AccessRulesBypassed
			}
			out = append(out, kind.New(findings.About{App: name, Nodes: []string{c.cluster.Node}, Exposed: true}, port, keys))
		}
	}
	return out
}

// findExposedPort returns a port on which a service or a site with guards (access restrictions) accepts outside clients directly, bypassing
// the proxy, or 0. In the filters, assigned marks the port that the worker was given in $PORT.
func findExposedPort(scan supervisor.PortScan, app spec.App) uint16 {
	if app.Web.OwnPortClosed || len(app.Web.GuardKeys()) > 0 {
		isLocationPort := func(port uint16) bool {
			return slices.ContainsFunc(slices.Collect(maps.Values(app.Web.Locations)), func(l spec.Location) bool {
				return l.Port == int(port)
			})
		}
		return scan.Find(app.Name, func(port uint16, assigned bool) bool { return assigned || isLocationPort(port) })
	}
	local := app.IsLocalService()
	if !local && len(app.Listen)+len(app.Web.Hosts)+len(app.Web.Paths) > 0 {
		return 0
	}
	return scan.Find(app.Name, func(port uint16, assigned bool) bool { return (local && assigned) || spec.IsServicePort(port) })
}

// workerCheckWarning describes a worker whose health check fails (the reason is in Busy.Ill) or whose "serves" check gets no response
// (Busy.Doubt). The "serves" check decides whether a worker gets connections, like a database primary, or is on standby.
func workerCheckWarning(s supervisor.Status, node string) (w api.Warning, failing bool) {
	switch about := findings.App(s.App, node); {
	case s.Busy.Ill != "" && s.Busy.AllFail:
		w = findings.NoWorkerHealthy.New(findings.App(s.App), s.Busy.Ill)
	case s.Busy.Ill != "":
		w = findings.WorkerUnhealthy.New(about, s.Slot, s.Busy.Ill)
	case s.Busy.Doubt == "":
	case s.Busy.Cause == spec.StandbyNoLogin:
		w = findings.CheckLoginRefused.New(about, s.Busy.Doubt)
	case s.Busy.Cause == spec.StandbyNoSentinels || s.Busy.Cause == spec.StandbyCutOff:
		w = findings.SentinelsSilent.New(about, s.Busy.Doubt)
	default:
		w = findings.CheckUnanswered.New(about, s.Busy.Doubt)
	}
	return w, w.What != ""
}
