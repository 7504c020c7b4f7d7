package health

import (
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Dependencies is what projects need beyond their apps.
type Dependencies struct {
	// FindReplication is api.Status.FindReplication.
	FindReplication func(app string) *api.Replication
	Lost            map[string][]string // by project: the databases whose data no server has
	OnlyBackups     map[string]string   // by database: the one place that has its last backup, if that is a server
	Entrances       map[string][]string // by host: the servers to which plain address records lead
	Voters          int
	// SelectValuable leaves out the paths whose loss would not be noticed.
	SelectValuable func(paths []string) []string
}

// ListRisks says, for each project, what one more server would take with it. With a single server that is no news.
func ListRisks(c Cluster, d Dependencies) (risks []api.ProjectRisk) {
	if len(c.Members) < 2 {
		return nil
	}
	projects := make(map[string][]spec.App)
	for _, app := range c.Config.Apps.All() {
		if app.IsPreview() {
			continue
		}
		project := app.ProjectName()
		if app.IsDatabase() {
			project = app.FindDatabase().Project
		}
		if project != "" && !app.Stopped && app.Step.IsZero() {
			projects[project] = append(projects[project], app)
		}
	}
	for _, project := range slices.Sorted(maps.Keys(projects)) {
		risk := api.ProjectRisk{Project: project, Losses: []api.ServerLoss{}}
		for _, node := range slices.Sorted(slices.Values(c.Members)) {
			loss := findLoss(c, d, projects[project], node)
			if describeLoss(loss) != "" {
				risk.Losses = append(risk.Losses, loss)
			}
		}
		risk.Missing = listMissing(c, d, project, projects[project])
		risk.Verdict = describeRisk(risk, c.isUp)
		risks = append(risks, risk)
	}
	return risks
}

// listMissing leaves out a database that is down with its only server, because that server's loss names it.
func listMissing(c Cluster, d Dependencies, project string, apps []spec.App) (missing []string) {
	for _, name := range d.Lost[project] {
		missing = append(missing, name+" is lost")
	}
	for _, app := range apps {
		if !app.IsDatabase() || slices.Contains(d.Lost[project], app.Name) {
			continue
		}
		hasServer := app.IsReplicated() || slices.ContainsFunc(app.Placement.Nodes, c.isUp)
		if hasServer && len(listServing(c, app)) == 0 {
			missing = append(missing, app.Name+" is down")
		}
	}
	for _, lost := range c.Config.Data.ListMissing(project, c.Members) {
		missing = append(missing, "the files in "+spec.DescribePaths(lost.Paths)+" from "+lost.Node+" are missing")
	}
	return missing
}

func findLoss(c Cluster, d Dependencies, apps []spec.App, node string) api.ServerLoss {
	loss := api.ServerLoss{Node: node}
	for _, app := range apps {
		if dependsOn(c, d, app, node) {
			loss.Down = append(loss.Down, app.Name)
		}
		if d.OnlyBackups[app.Name] == node {
			loss.Backups = append(loss.Backups, app.Name)
		}
		if !app.IsFileServer() {
			loss.Files = append(loss.Files, d.SelectValuable(c.Config.Data[app.Bundle.Project][node])...)
		}
		for _, host := range app.Web.Hosts {
			if slices.Contains(d.Entrances[host], node) {
				loss.Hosts = append(loss.Hosts, host)
			}
		}
	}
	loss.Files, loss.Hosts = slices.Compact(slices.Sorted(slices.Values(loss.Files))),
		slices.Compact(slices.Sorted(slices.Values(loss.Hosts)))
	return loss
}

// dependsOn reports whether an app would be down without a server, and not return by itself.
func dependsOn(c Cluster, d Dependencies, app spec.App, node string) bool {
	if app.IsReplicated() {
		database := api.Database{DatabaseID: app.FindDatabase(), App: app.Name}
		return d.FindReplication(database.ReplicationName()).CheckSpare(node) != nil
	}
	if app.Service.Serves != "" && !app.IsDatabase() { // meshnode does not know whether a standby would be promoted
		return slices.Equal(listServing(c, app), []string{node})
	}
	hasOther := false
	for name, server := range c.Up {
		member := c.Reports[name].Member
		hasOther = hasOther ||
			(name != node &&
				server.MayRun(app) &&
				(!member.NoWorkers || !app.Service.IsZero()))
	}
	if app.Placement.Total == 0 {
		return !hasOther &&
			((c.Up[node].Name != "" && c.Up[node].MayRun(app)) || slices.Contains(app.Placement.Nodes, node))
	}
	for name, count := range app.Placed {
		if name != node && count > 0 && c.isUp(name) {
			return false
		}
	}
	down := len(slices.DeleteFunc(slices.Clone(c.Members), func(name string) bool { return name != node && c.isUp(name) }))
	keepsMajority := 2*down < d.Voters // only a leader moves workers
	return app.Placed[node] > 0 &&
		(app.Placement.Pinned || !hasOther || !keepsMajority)
}

func listServing(c Cluster, app spec.App) (nodes []string) {
	for node, report := range c.Reports {
		if slices.ContainsFunc(report.Workers, func(w api.WorkerStatus) bool { return w.App == app.Name && w.Status == api.WorkerReady }) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func describeLoss(loss api.ServerLoss) string {
	var parts []string
	for _, app := range loss.Down {
		parts = append(parts, app+" is down")
	}
	if len(loss.Files) > 0 {
		parts = append(parts, "the files in "+spec.DescribePaths(loss.Files)+" are missing")
	}
	for _, database := range loss.Backups {
		parts = append(parts, "the last backup of "+database+" is missing")
	}
	if len(loss.Hosts) > 0 {
		parts = append(parts, "plain A records still send visitors there")
	}
	return strings.Join(parts, ", ")
}

// describeRisk says what is so already, and then what would be.
func describeRisk(risk api.ProjectRisk, isUp func(node string) bool) string {
	if len(risk.Losses) == 0 && len(risk.Missing) == 0 {
		return risk.Project + " survives the loss of any server"
	}
	facts := slices.Clone(risk.Missing)
	isDown := func(app string) bool { return slices.Contains(risk.Missing, app+" is down") }
	var possible []api.ServerLoss
	for _, loss := range risk.Losses {
		loss.Down = slices.DeleteFunc(slices.Clone(loss.Down), isDown)
		switch {
		case describeLoss(loss) == "":
		case isUp(loss.Node):
			possible = append(possible, loss)
		default:
			facts = append(facts, loss.Node+" is down, so "+describeLoss(loss))
		}
	}
	return risk.Project + ": " + strings.Join(append(facts, listConditions(possible)...), "; ")
}

// listConditions names the servers together that cost the same.
func listConditions(losses []api.ServerLoss) (texts []string) {
	nodes := make(map[string][]string)
	for _, loss := range losses {
		text := describeLoss(loss)
		if nodes[text] == nil {
			texts = append(texts, text)
		}
		nodes[text] = append(nodes[text], loss.Node)
	}
	for i, text := range texts {
		texts[i] = "if " + strings.Join(nodes[text], " or ") + " fails, " + text
	}
	return texts
}
