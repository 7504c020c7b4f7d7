package events

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// DescribeChange returns the events between two configurations. All servers give them the same IDs.
func DescribeChange(before, now *spec.Cluster) (out []api.Event) {
	deployed := make(map[string]bool)
	for _, d := range now.Deployments {
		old, known := before.Deployment(d.ID)
		if known && old.State.Final() {
			continue
		}
		if project := describeDeployment(d, d.State).App; len(d.Items) == 1 && d.Items[0].App == project {
			deployed[project] = true // the events of the deploy say it all
		}
		if !known {
			out = append(out, describeDeployment(d, spec.Running))
		}
		if d.State.Final() {
			out = append(out, describeDeployment(d, d.State))
		}
	}
	for _, name := range now.ChangedApps(before) {
		if e := describeApp(before.Apps.Named(name), now, name); e.Text != "" && (!deployed[name] || isHalted(now, name)) {
			if _, isPart := before.Deploying(name); isPart && e.Code == api.EventRefused { // the webhook hears of the whole deploy
				e.Code = ""
			}
			out = append(out, e)
		}
		if e := describeMove(before.Apps.Named(name), now, name); e.Text != "" {
			out = append(out, e)
		}
	}
	for name, s := range now.Secrets {
		host, imported := strings.CutPrefix(name, spec.ImportedPrefix)
		if old := before.Secrets[name]; old.Modified == s.Modified || old.Time == s.Time { // a new cluster key seals it again
			continue
		} else if issued, ok := strings.CutSuffix(path.Base(name), ".crt"); ok && !imported {
			host = "a certificate for " + strings.Replace(issued, "wildcard_", "*", 1) + " was issued"
		} else if host = "a certificate for " + host + " was imported"; !imported {
			continue
		}
		out = append(out, api.Event{ID: fmt.Sprintf("certificate/%.8s/%d", now.ID, s.Modified), Kind: "certificate", Text: host})
	}
	return out
}

func isHalted(c *spec.Cluster, name string) bool {
	app, exists := c.Apps.Lookup(name)
	return !exists || app.Stopped
}

func describeDeployment(d spec.Deployment, state spec.Outcome) api.Event {
	e, verb := api.Event{ID: fmt.Sprintf("deploy/%d/%d/%s", d.Time, d.ID, state), Kind: "deploy", App: d.Project}, "deploy"
	if d.Rollback {
		verb = "rollback"
	}
	var releases []string
	why := ""
	for _, item := range d.Items {
		if e.App = cmp.Or(e.App, item.App); item.Release != 0 {
			releases = append(releases, fmt.Sprintf("%s runs release %d", item.App, item.Release))
		}
		if f := item.Failure; item.State == spec.Failed || why == "" && f.Why != "" {
			why = ": " + item.App + strings.TrimSuffix(" on "+f.Node, " on ") + ": " + f.Why
		}
	}
	if len(releases) > 5 {
		releases = append(releases[:5], fmt.Sprintf("and %d more", len(releases)-5))
	}
	switch e.Text = fmt.Sprintf("the %s of %s ", verb, e.App); state {
	case spec.Running:
		e.Text += "has begun"
	case spec.Done:
		for _, item := range d.Items {
			e.Code, e.Release = api.EventReleased, cmp.Or(item.Release, e.Release)
		}
		e.Text += strings.TrimSuffix("is done: "+strings.Join(releases, ", "), ": ")
	case spec.RolledBack:
		e.Text, e.Severity = e.Text+"was taken back"+why, api.SeverityWarning
	default:
		e.Text, e.Severity = e.Text+"has failed"+why, api.SeverityWarning
	}
	if e.Severity != "" && !slices.ContainsFunc(d.Items, func(item spec.Item) bool { return api.IsCancelled(item.Failure.Why) }) {
		e.Code = api.EventRefused
	}
	return e
}

// describeApp returns an event without a text for a change that is of no interest.
func describeApp(old spec.App, now *spec.Cluster, name string) api.Event {
	app, exists := now.Apps.Lookup(name)
	e := api.Event{ID: fmt.Sprintf("app/%.8s/%s/%d", now.ID, name, cmp.Or(app.Modified, old.Modified)), Kind: "app", App: name}
	refused, _ := now.Past(name, app.Newest)
	switch {
	case !exists:
		e.ID, e.Text = e.ID+"/deleted", name+" was deleted"
	case refused.Refused != "" && (old.Release == app.Newest || old.Newest != app.Newest):
		e.Text = fmt.Sprintf("release %d of %s was refused%s: %s", app.Newest, name, strings.TrimSuffix(" on "+refused.Node, " on "),
			refused.Refused)
		if e.Severity = api.SeverityWarning; !api.IsCancelled(refused.Refused) {
			e.Code = api.EventRefused
		}
	case app.Stopped && !old.Stopped:
		e.Text = name + " was stopped"
	case app.Release != old.Release || app.Created != old.Created:
		e.ID, e.Text = fmt.Sprintf("release/%.8s/%d/%d", now.ID, app.Created, app.Release),
			fmt.Sprintf("%s gets release %d", name, app.Release)
		e.Code, e.Release = api.EventReleased, app.Release
	case old.Stopped && !app.Stopped:
		e.Text = name + " was started"
	}
	return e
}

// describeMove returns an event without a text unless one server has got workers that another one had. A single worker
// that leaves a server that is up has no place in between.
func describeMove(old spec.App, now *spec.Cluster, name string) api.Event {
	app := now.Apps.Named(name)
	from, to := listGains(app.Placed, old.Placed), listGains(old.Placed, app.Placed)
	e := api.Event{ID: fmt.Sprintf("move/%.8s/%s/%d", now.ID, name, app.Modified), Kind: "app", App: name}
	switch single := app.Placement.Single(); {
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

// listGains names the servers that have more workers than before.
func listGains(before, now map[string]int) string {
	servers := slices.DeleteFunc(slices.Sorted(maps.Keys(now)), func(server string) bool { return now[server] <= before[server] })
	return strings.Join(servers, ", ")
}

// DescribeStandby returns the event of a worker that has gone on standby for a reason, or serves again without one.
func DescribeStandby(w supervisor.Worker, reason, node string) api.Event {
	e := api.Event{Kind: "service", App: w.App, Text: fmt.Sprintf("%s/%d on %s ", w.App, w.Slot, node)}
	if reason == "" {
		e.Text += "serves"
	} else {
		e.Text, e.Severity = e.Text+"is on standby: "+reason, api.SeverityWarning
	}
	return e
}

// DescribeExit returns an event without a text for a worker that was stopped as an operator has asked.
func DescribeExit(x supervisor.Exit, node string) api.Event {
	e, worker := api.Event{Kind: "worker", App: x.App, Severity: api.SeverityWarning}, fmt.Sprintf("%s/%d on %s", x.App, x.Slot, node)
	switch {
	case x.Cause.Replaced != "":
		e.Code, e.Text = api.EventReplaced, worker+" was replaced: "+x.Cause.Replaced
	case x.Cause.Finished:
		e.Kind, e.Severity = "job", ""
		e.Text = worker + " has run: " + x.Reason
	case x.Cause.Failed:
		e.Text = worker + " has failed: " + x.Reason
	}
	return e
}

// describeMembers returns what has become of the other servers. Of the servers that see it, only the first keeper says so.
// It cannot tell whether the other one has failed or it is cut off itself: the finding of the majority says that later.
func describeMembers(before, now map[string]mesh.Member, self string, wasStopping func(mesh.Member) bool) (out []api.Event) {
	own := mesh.Member{Name: self, ID: now[self].ID}
	if own.IsTemporary() { // if it sees no permanent server, it is the one that is cut off
		return nil
	}
	for _, m := range now {
		if m.Status.Up() && cluster.CompareKeepers(m, own) < 0 && before[m.Name].Status.Up() {
			return nil
		}
	}
	for name, m := range now {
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
