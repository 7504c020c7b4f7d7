package servers

import (
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// listOutages says what is down while a server is off. Unlike a project's risk, it includes the apps that move, and those of no project.
func listOutages(status api.Status, workers []api.WorkerStatus, node string) (outages []string) {
	var down []string
	for _, risk := range status.Projects {
		for _, loss := range risk.Losses {
			if loss.Node != node {
				continue
			}
			down = append(down, loss.Down...)
			if len(loss.Files) > 0 {
				outages = append(outages, risk.Project+" lacks its files in "+spec.DescribePaths(loss.Files))
			}
			for _, host := range loss.Hosts {
				outages = append(outages, "plain A records still send visitors of "+host+" there")
			}
		}
	}
	onlyHere := listOnlyOn(workers, node)
	for _, app := range status.Apps {
		switch {
		case app.Replicated: // the reboot waits until it can do without the server
		case app.Preview != "": // dozens of them would bury what concerns production
		case slices.Contains(down, app.App):
			outages = append(outages, app.App+" is down")
		case slices.Contains(onlyHere, app.App):
			outages = append(outages, app.App+" stops until its server is back, or another has taken it")
		}
	}
	if CostsMajority(status, node) {
		outages = append(outages, "nothing can be changed, and apps with total: 1 stop")
	}
	slices.Sort(outages)
	return slices.Compact(outages)
}

// listOnlyOn returns the apps that no other server serves.
func listOnlyOn(workers []api.WorkerStatus, node string) (apps []string) {
	here, elsewhere := make(map[string]bool), make(map[string]bool)
	for _, w := range workers {
		switch {
		case w.Status != api.WorkerReady:
		case w.Node == node:
			here[w.App] = true
		default:
			elsewhere[w.App] = true
		}
	}
	for app := range here {
		if !elsewhere[app] {
			apps = append(apps, app)
		}
	}
	return apps
}

// CostsMajority reports whether too few voters are up without a server.
func CostsMajority(status api.Status, node string) bool {
	votes, others, up := false, 0, 0
	for _, m := range status.Members {
		switch {
		case m.Role != "voter" && m.Role != "leader":
		case m.Node == node:
			votes = true
		case m.Status == "alive" || m.Status == "suspect":
			others, up = others+1, up+1
		default:
			others++
		}
	}
	return votes && others > 0 && 2*up <= others
}
