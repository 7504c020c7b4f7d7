package control

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// maxReasons is the number of servers whose reason for a standby one warning quotes.
const maxReasons = 3

// exposureWarnings name the ports of well-known services and of guarded sites that this server or its workers open to all addresses.
func (c *local) exposureWarnings(scope api.Scope) []api.Warning {
	var out []api.Warning
	scan := supervisor.NewPortScan(c.sup)
	for name, app := range scope.In(c.cluster.State()) {
		for _, e := range app.Exposures(c.o.Settings.AppBind) {
			out = append(out, api.Warning{App: name, What: e.What, Remedy: e.Remedy})
		}
		if what := app.Bypass(c.o.Settings.AppBind, c.cluster.State().Setting(spec.SettingHTTPPort), false); what != "" {
			out = append(out, api.Warning{App: name, Sites: true, What: what, Remedy: spec.CloseOwnPort})
		}
		if port := ownOpenPort(scan, app); port != 0 {
			what := fmt.Sprintf("%s: its program listens on all addresses of %s, so port %d is open to the network", name, c.cluster.Node, port)
			if keys := app.Web.GuardKeys(); len(keys) > 0 {
				what += ", and clients there bypass " + strings.Join(keys, ", ")
			}
			out = append(out, api.Warning{App: name, Exposed: true, What: what, Remedy: "set the program's own bind address to 127.0.0.1"})
		}
	}
	return out
}

// ownOpenPort returns a port on which a service or a guarded site accepts outside clients past the node, or 0.
func ownOpenPort(scan supervisor.PortScan, app spec.App) uint16 {
	if app.Web.OwnPortClosed || len(app.Web.GuardKeys()) > 0 {
		ofLocation := func(port uint16) bool {
			return slices.ContainsFunc(slices.Collect(maps.Values(app.Web.Locations)), func(l spec.Location) bool { return l.Port == int(port) })
		}
		return scan.Find(app.Name, func(port uint16, private bool) bool { return private || ofLocation(port) })
	}
	local := app.LocalService()
	if !local && len(app.Listen)+len(app.Web.Hosts)+len(app.Web.Paths) > 0 {
		return 0
	}
	return scan.Find(app.Name, func(port uint16, private bool) bool { return local && private || spec.ServicePort(port) })
}

// standbyWarnings name the apps that have workers on standby and no worker that serves.
func standbyWarnings(all map[string]api.LocalStatus, apps spec.Apps) []api.Warning {
	var out []api.Warning
	nodes := slices.Sorted(maps.Keys(all))
	for app, configured := range apps.All() {
		if configured.Service.IsZero() {
			continue
		}
		var reasons []string
		served := false
		for _, node := range nodes {
			if reason := all[node].Progress[app].Standby; reason != "" && len(reasons) < maxReasons {
				reasons = append(reasons, node+": "+reason)
			}
			served = served || slices.ContainsFunc(all[node].Workers, func(w api.WorkerStatus) bool {
				return w.App == app && w.Status == api.WorkerReady
			})
		}
		if !served && len(reasons) > 0 {
			out = append(out, api.Warning{App: app, Standby: true,
				What:   fmt.Sprintf("%s: no instance accepts connections (%s)", app, strings.Join(reasons, "; ")),
				Remedy: standbyRemedy(configured.Service, reasons[0])})
		}
	}
	return out
}

// standbyRemedy says what to do if no instance serves. A client program without a port asks the default one, where it waits
// for its own check.
func standbyRemedy(s spec.Service, reason string) string {
	switch {
	case s.Serves == "":
		return "start the program, or correct connect"
	case strings.Contains(reason, "exited with code 127"): // sh has not found the command
		return "correct serves: a URL begins with http://, and a command may need its full path"
	case !s.ServesURL() && !strings.Contains(s.Serves, "PORT"):
		return "start or promote an instance, or correct serves: the instance listens on $PORT (in a shell, use single quotes)"
	}
	return "start or promote an instance, or correct serves or connect"
}
