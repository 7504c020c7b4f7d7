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
	scan := c.sup.NewPortScan()
	for name, app := range scope.In(c.cluster.State()) {
		for _, e := range app.Exposures(c.o.Settings.AppBind) {
			out = append(out, api.Warning{Code: "exposed", App: name, What: e.What, Remedy: e.Remedy})
		}
		if what := app.Bypass(c.o.Settings.AppBind, c.cluster.State().Setting(spec.SettingHTTPPort), false); what != "" {
			out = append(out, api.Warning{Code: "exposed", App: name, Sites: true, What: what, Remedy: spec.CloseOwnPort})
		}
		if port := ownOpenPort(scan, app); port != 0 {
			what := fmt.Sprintf("%s: its program listens on all addresses of %s, so port %d is open to the network", name, c.cluster.Node, port)
			if keys := app.Web.GuardKeys(); len(keys) > 0 {
				what += ", and clients there bypass " + strings.Join(keys, ", ")
			}
			out = append(out, api.Warning{Code: "exposed", App: name, Exposed: true, What: what,
				Remedy: "set the program's own bind address to 127.0.0.1"})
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

// checkWarning describes a worker whose health check fails, or whose serves check has no answer.
func checkWarning(s supervisor.Status, node string) (w api.Warning, failing bool) {
	w.Code, w.App = "check_failing", s.App
	switch logs := "see: meshnode logs " + api.Word(s.App); {
	case s.Busy.Ill != "" && s.Busy.AllFail:
		w.What = fmt.Sprintf("%s: no worker is healthy, so all keep serving: %s", s.App, s.Busy.Ill)
		w.Remedy = "look at what the check depends on, such as a database; " + logs
	case s.Busy.Ill != "":
		w.What = fmt.Sprintf("%s/%d on %s gets no connections: %s", s.App, s.Slot, node, s.Busy.Ill)
		w.Remedy = "it is replaced by itself if that lasts; " + logs
	case strings.HasPrefix(s.Busy.Doubt, supervisor.LoginRefusedPrefix):
		w.What = fmt.Sprintf("%s on %s will get no connections after its next restart: %s", s.App, node, s.Busy.Doubt)
		w.Remedy = "give the check the new password: meshnode change " + api.Word(s.App) + " -secret-env NAME"
	case s.Busy.Doubt != "":
		w.What = fmt.Sprintf("%s on %s keeps its connections, and gets new ones while no other instance serves: %s",
			s.App, node, s.Busy.Doubt)
		w.Remedy = "see whether the instance is full or overloaded, and whether the check can log in"
		if strings.Contains(s.Busy.Doubt, "Sentinels") {
			w.Remedy = "start the Sentinels, or correct their addresses and name in serves; no failover can happen meanwhile"
		}
	}
	return w, w.What != ""
}

// standbyWarnings name the apps that have two primaries, or workers on standby and no worker that serves.
func standbyWarnings(all map[string]api.LocalStatus, apps spec.Apps) []api.Warning {
	var out []api.Warning
	nodes := slices.Sorted(maps.Keys(all))
	for app, configured := range apps.All() {
		if configured.Service.IsZero() {
			continue
		}
		var reasons, keptOut []string
		var conflicts []api.Warning
		served := false
		for _, node := range nodes {
			reason := all[node].Progress[app].Standby
			if conflict, found := strings.CutPrefix(reason, api.ConflictPrefix); found {
				keptOut = []string{node, conflict}
				conflicts = append(conflicts, api.Warning{Code: "two_primaries", App: app, Standby: true,
					What: fmt.Sprintf("%s has two primaries, and the one on %s gets no connections: %s", app, node, conflict),
					Remedy: "make the wrong one a replica; to use the one on " + node +
						", stop the other and run: meshnode reset " + api.Word(app)})
			} else if reason != "" && len(reasons) < maxReasons {
				reasons = append(reasons, node+": "+reason)
			}
			served = served || slices.ContainsFunc(all[node].Workers, func(w api.WorkerStatus) bool {
				return w.App == app && w.Status == api.WorkerReady
			})
		}
		if !served && len(reasons) > 0 {
			remedy := standbyRemedy(configured.Service, reasons[0])
			if len(conflicts) == 1 { // the instance that has replaced it is no primary any more
				conflicts, reasons = nil, append(reasons, strings.Join(keptOut, ": "))
				remedy = fmt.Sprintf("bring its successor back; to use the one on %s again, which lacks the successor's writes: "+
					"meshnode reset %s", keptOut[0], api.Word(app))
			}
			out = append(out, api.Warning{Code: "no_instance_serves", App: app, Standby: true, Remedy: remedy,
				What: fmt.Sprintf("%s: no instance accepts connections (%s)", app, strings.Join(reasons, "; "))})
		}
		out = append(out, conflicts...)
	}
	return out
}

// standbyRemedy says what to do if no instance serves. A client program without a port asks the default one, where it waits
// for its own check.
func standbyRemedy(s spec.Service, reason string) string {
	switch {
	case strings.Contains(reason, "cut off"):
		return "mend this server's links; look at another server before you promote anything"
	case s.Serves == "":
		return "start the program, or correct connect"
	case strings.Contains(reason, "exited with code 127"): // sh has not found the command
		return "correct serves: a URL begins with http://, and a command may need its full path; built in are " +
			"postgres-primary, redis-primary, redis-sentinel and mariadb-primary"
	case strings.Contains(reason, "no answer") && strings.Contains(reason, "Sentinels"):
		return "start the Sentinels, or correct their addresses and name in serves, or their login (SENTINEL_USER, SENTINEL_AUTH)"
	case s.IsBuiltIn() && strings.Contains(reason, "no answer"):
		return "correct serves, connect, or the check's login (" + loginVariables(s.Serves) + "); meshnode rollback undoes a change"
	case !s.ServesURL() && !s.IsBuiltIn() && !strings.Contains(s.Serves, "PORT"):
		return "start or promote an instance, or correct serves: the instance listens on $PORT (in a shell, use single quotes)"
	}
	return "start or promote an instance, or correct serves or connect"
}

// loginVariables names the variables with which a built-in check logs in.
func loginVariables(check string) string {
	switch {
	case strings.Contains(check, "postgres-"):
		return "PGUSER, PGPASSWORD"
	case strings.Contains(check, "redis-"):
		return "REDIS_USER, REDISCLI_AUTH"
	}
	return "MYSQL_USER, MYSQL_PWD"
}
