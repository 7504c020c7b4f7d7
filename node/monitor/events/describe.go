package events

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// DescribeChange returns the events for a change of the cluster configuration. Their IDs are the same on all servers.
func DescribeChange(before, after *spec.Cluster) (out []api.Event) {
	deployed := make(map[string]bool)
	for _, d := range after.Deployments {
		old, known := before.Deployment(d.ID)
		if known && old.State.IsFinal() {
			continue
		}
		if project := describeDeployment(d, d.State).App; len(d.Items) == 1 && d.Items[0].App == project {
			deployed[project] = true // the deploy's events already cover the app
		}
		if !known {
			out = append(out, describeDeployment(d, spec.Running))
		}
		if d.State.IsFinal() {
			out = append(out, describeDeployment(d, d.State))
		}
	}
	for _, name := range after.ChangedApps(before) {
		if e := describeApp(before.Apps.Get(name), after, name); e.Text != "" && (!deployed[name] || isStoppedOrDeleted(after, name)) {
			if _, inDeploy := before.Deploying(name); inDeploy && e.Code == api.EventRefused { // the webhook reports the whole deploy
				e.Code = ""
			}
			out = append(out, e)
		}
		if e := describeMove(before.Apps.Get(name), after, name); e.Text != "" {
			out = append(out, e)
		}
	}
	for name, s := range after.Secrets {
		if strings.HasPrefix(name, spec.HostSecretPrefix) { // thousands of renewals would push out all other events
			continue
		}
		host, imported := strings.CutPrefix(name, spec.ImportedPrefix)
		if old := before.Secrets[name]; old.Modified == s.Modified || old.Time == s.Time { // unchanged, or only re-encrypted with a new key
			continue
		} else if issued, ok := strings.CutSuffix(path.Base(name), ".crt"); ok && !imported {
			host = "a certificate for " + strings.Replace(issued, "wildcard_", "*", 1) + " was issued"
		} else if host = "a certificate for " + host + " was imported"; !imported {
			continue
		}
		out = append(out, api.Event{ID: fmt.Sprintf("certificate/%.8s/%d", after.ID, s.Modified), Kind: "certificate", Text: host})
	}
	return calmPreviews(before, after, out)
}

// calmPreviews takes the alarm out of the events of previews, because a broken pull request is no problem of the cluster.
func calmPreviews(before, after *spec.Cluster, all []api.Event) []api.Event {
	isPreview := func(c *spec.Cluster, name string) bool { return c.HasPreview(name) || c.Apps.Get(name).IsPreview() }
	for i, e := range all {
		if e.Severity != "" && (isPreview(before, e.App) || isPreview(after, e.App)) {
			all[i].Severity, all[i].Code = "", ""
		}
	}
	return all
}

func isStoppedOrDeleted(c *spec.Cluster, name string) bool {
	app, exists := c.Apps.Lookup(name)
	return !exists || app.Stopped
}

func describeDeployment(d spec.Deployment, state spec.Outcome) api.Event {
	e, action := api.Event{ID: fmt.Sprintf("deploy/%d/%d/%s", d.Time, d.ID, state), Kind: "deploy", App: d.Project}, "deploy"
	if d.Rollback {
		action = "rollback"
	}
	var releases []string
	reason := ""
	for _, item := range d.Items {
		if e.App = cmp.Or(e.App, item.App); item.Release != 0 {
			releases = append(releases, fmt.Sprintf("%s runs release %d", item.App, item.Release))
		}
		if f := item.Failure; item.State == spec.Failed || (reason == "" && f.Why != "") {
			reason = ": " + item.App + strings.TrimSuffix(" on "+f.Node, " on ") + ": " + f.Why
		}
	}
	switch e.Text = fmt.Sprintf("the %s of %s ", action, e.App); state {
	case spec.Running:
		e.Text += "has begun"
	case spec.Done:
		for _, item := range d.Items {
			e.Code, e.Release = api.EventReleased, cmp.Or(item.Release, e.Release)
		}
		e.Text += strings.TrimSuffix("is done: "+api.JoinFirst(releases, 5, "meshnode status"), ": ")
	case spec.RolledBack:
		e.Text, e.Severity = e.Text+"was taken back"+reason, api.SeverityWarning
	default:
		e.Text, e.Severity = e.Text+"has failed"+reason, api.SeverityWarning
	}
	if e.Severity != "" && !slices.ContainsFunc(d.Items, func(item spec.Item) bool { return api.IsCancelled(item.Failure.Why) }) {
		e.Code = api.EventRefused
	}
	return e
}

// describeApp leaves Text empty if the change is not worth recording. app.Newest is the latest release, even if it failed (was Refused).
func describeApp(old spec.App, after *spec.Cluster, name string) api.Event {
	app, exists := after.Apps.Lookup(name)
	e := api.Event{ID: fmt.Sprintf("app/%.8s/%s/%d", after.ID, name, cmp.Or(app.Modified, old.Modified)), Kind: "app", App: name}
	refused, _ := after.Past(name, app.Newest)
	switch {
	case !exists:
		e.ID, e.Text = e.ID+"/deleted", name+" was deleted"
	case refused.Refused != "" && (old.Release == app.Newest || old.Newest != app.Newest):
		e.Text = fmt.Sprintf("release %d of %s was refused%s: %s", app.Newest, name, strings.TrimSuffix(" on "+refused.Node, " on "),
			refused.Refused)
		if app.IsJobWithoutClients() && refused.Node != "" {
			e.Text = fmt.Sprintf("%s has failed on %s, and keeps release %d: %s", name, refused.Node, app.Release, refused.Refused)
		}
		if e.Severity = api.SeverityWarning; !api.IsCancelled(refused.Refused) {
			e.Code = api.EventRefused
		}
	case app.Stopped && !old.Stopped:
		e.Text = name + " was stopped"
	case app.Release != old.Release || app.Created != old.Created:
		e.ID, e.Text = fmt.Sprintf("release/%.8s/%d/%d", after.ID, app.Created, app.Release),
			fmt.Sprintf("%s gets release %d", name, app.Release)
		e.Code, e.Release = api.EventReleased, app.Release
	case old.Stopped && !app.Stopped:
		e.Text = name + " was started"
	}
	return e
}

// describeMove returns an event with empty Text unless workers moved between servers. A single-worker app that leaves a running server is
// briefly placed nowhere, so its move produces two events.
func describeMove(old spec.App, after *spec.Cluster, name string) api.Event {
	app := after.Apps.Get(name)
	from, to := listGainingServers(app.Placed, old.Placed), listGainingServers(old.Placed, app.Placed)
	e := api.Event{ID: fmt.Sprintf("move/%.8s/%s/%d", after.ID, name, app.Modified), Kind: "app", App: name}
	switch single := app.Placement.IsSingle(); {
	case app.Created != old.Created:
	case from != "" && to != "" && single:
		e.Text = name + " moves from " + from + " to " + to
	case from != "" && to != "":
		e.Text = "workers of " + name + " move from " + from + " to " + to
	case from != "" && single:
		e.Text = name + " is taken off " + from
	case to != "" && single:
		e.Text = name + " is placed on " + to
	}
	return e
}

func listGainingServers(before, after map[string]int) string {
	servers := slices.DeleteFunc(slices.Sorted(maps.Keys(after)), func(server string) bool { return after[server] <= before[server] })
	return strings.Join(servers, ", ")
}

// DescribeStandby returns the event for a worker that went on standby or, if reason is empty, resumed serving.
func DescribeStandby(w supervisor.Worker, reason, node string) api.Event {
	e := api.Event{Kind: "service", App: w.App, Text: fmt.Sprintf("%s/%d on %s ", w.App, w.Slot, node)}
	if reason == "" {
		e.Text += "serves"
	} else {
		e.Text, e.Severity = e.Text+"is on standby: "+reason, api.SeverityWarning
	}
	return e
}

// DescribeCut returns the event for the clients that a worker still had when it was stopped. Text is empty without any.
func DescribeCut(x supervisor.Exit, node string) api.Event {
	if x.Cut == 0 {
		return api.Event{}
	}
	text := fmt.Sprintf("%s/%d on %s had to stop: %s", x.App, x.Slot, node, api.DescribeCut(x.Cut))
	return api.Event{Kind: "worker", Code: api.EventCut, App: x.App, Severity: api.SeverityWarning, Text: text}
}

// DescribeExit returns the event for a worker's exit. Text is empty if an operator stopped the worker, and it ended in time.
func DescribeExit(x supervisor.Exit, node string) api.Event {
	e, worker := api.Event{Kind: "worker", App: x.App, Severity: api.SeverityWarning}, fmt.Sprintf("%s/%d on %s", x.App, x.Slot, node)
	e.Worker = strconv.Itoa(x.Slot)
	switch {
	case x.Cause.Replaced != "":
		e.Code, e.Text = api.EventReplaced, worker+" was replaced: "+x.Cause.Replaced
		if x.Cause.Killed != "" {
			e.Text += "; it was killed: " + x.Cause.Killed
		}
	case x.Cause.Finished:
		e.Kind, e.Severity = "job", ""
		e.Text = worker + " has run: " + x.Reason
	case x.Cause.Failed:
		e.Text = worker + " has failed: " + x.Reason
	case x.Cause.Killed != "":
		e.Text = worker + " was killed: " + x.Cause.Killed
	}
	return e
}

// describeMembers returns events for status changes of peers. To avoid duplicates, only the first running server (CompareDutyOrder:
// permanent ones first, then by name) reports them. It cannot tell a peer's failure from its own isolation; a later quorum warning does.
func describeMembers(before, after map[string]mesh.Member, self string, wasStopping func(mesh.Member) bool) (out []api.Event) {
	own := mesh.Member{Name: self, ID: after[self].ID}
	if own.IsTemporary() { // an autoscaled server comes first only if it is cut off from all permanent ones
		return nil
	}
	for _, m := range after {
		if m.Status.Up() && cluster.CompareDutyOrder(m, own) < 0 && before[m.Name].Status.Up() {
			return nil
		}
	}
	for name, m := range after {
		e := api.Event{Kind: "server"}
		switch old, known := before[name]; {
		case name == self || !known || old.Status == m.Status:
			continue
		case m.Status == mesh.Left:
			e.Text = name + " has left the cluster"
		case m.Status == mesh.Failed && m.IsTemporary():
			e.Text = "the temporary server " + name + " is gone"
		case m.Status == mesh.Failed && wasStopping(m):
			e.Text = name + " has stopped"
		case m.Status == mesh.Failed:
			e.Text, e.Severity = self+" has lost contact with "+name, api.SeverityCritical
		case old.Status == mesh.Failed && m.Status.Up():
			e.Text = fmt.Sprintf("%s reaches %s again, after %s", self, name, time.Since(old.Since).Round(time.Second))
		}
		out = append(out, e)
	}
	return out
}
