package cli

import (
	"context"
	"slices"
	"time"

	"meshnode/cmd/meshnode/layout"
	"meshnode/node/api"
	"meshnode/node/appfile"
)

func (d *dbCommand) list(context.Context) error {
	shown := slices.DeleteFunc(d.all, func(one api.Database) bool {
		return d.project != "" && one.Project != appfile.StagedName(d.project, d.stage) ||
			d.request.Engine != "" && one.Engine != d.request.Engine
	})
	switch {
	case d.json:
		return d.c.printJSON(shown)
	case len(shown) == 0:
		return d.c.print("there are no databases; in your app's folder, run: meshnode db create postgres")
	}
	return d.c.printText(formatDatabases(shown, time.Now()))
}

// printResult prints a line, or with -json the databases as they are now.
func (d *dbCommand) printResult(ctx context.Context, format string, args ...any) error {
	if !d.json {
		return d.c.print(format, args...)
	}
	all, err := d.List(ctx)
	if err != nil {
		return err
	}
	return d.c.printJSON(all)
}

func formatDatabases(all []api.Database, now time.Time) string {
	table := layout.NewTable("DATABASE", "PROJECT", "NODE", "STATE", "SIZE", "PROVEN BACKUP", "OFF-SITE")
	copies, hasCopies := layout.NewTable("DATABASE", "KIND", "NAME", "NODE", "SIZE"), false
	size := func(bytes uint64) string {
		if bytes == 0 {
			return "-"
		}
		return layout.HumanBytes(bytes)
	}
	replicas := ""
	for _, d := range all {
		if d.Replication != nil {
			replicas = formatReplicas(d.Replication)
		}
		proven, offSite := "none", "none"
		for _, b := range slices.Backward(d.Backups) {
			proven = layout.HumanDuration(max(now.Sub(b.Time).Seconds(), 0)) + " ago"
			if b.OffSite != "" {
				offSite = proven
			}
		}
		table.Row(d.App, d.Project, d.Node, d.State, size(d.Bytes), proven, offSite)
		for _, b := range d.Backups {
			copies.Row(d.App, "backup", b.Name, b.Node, size(b.Bytes))
		}
		for _, f := range d.Former {
			copies.Row(d.App, "former", f.Name, f.Node, "-")
		}
		hasCopies = hasCopies || len(d.Backups)+len(d.Former) > 0
	}
	if !hasCopies {
		return table.String() + replicas
	}
	return table.String() + replicas + "\n" + copies.String()
}

func formatReplicas(r *api.Replication) string {
	table := layout.NewTable("NODE", "ROLE", "LAG", "PROBLEM")
	for _, m := range r.Members {
		lag := "-"
		if m.Role == api.ReplicaStandby {
			lag = layout.HumanBytes(m.Lag)
		}
		table.Row(m.Node, m.Role, lag, layout.OrDash(m.Problem))
	}
	return "\nPostgreSQL " + judgeReplication(r) + ":\n" + table.String()
}

// refuseLastCopy keeps a server in the cluster while a working database is on it.
func refuseLastCopy(ctx context.Context, client *api.Client, node string) error {
	all, _ := api.Ask(ctx, client, api.OpDatabases, api.None{}) // an older server has none
	for _, d := range all {
		if d.Node == node && d.State == api.DatabaseUp && d.Replication == nil {
			return api.Errorf(api.CodeConflict, "move it first: "+api.FormatDatabaseCommand("restore", d.DatabaseID)+" -on-node NAME",
				"nothing was changed: %s has the database %s", node, d.App)
		}
	}
	return nil
}

// spareDatabases leaves the databases out of a word for many apps, such as all.
func spareDatabases(ctx context.Context, client *api.Client, apps, words []string) ([]string, error) {
	if len(apps) == 0 || slices.Equal(apps, words) {
		return apps, nil
	}
	known, err := client.Apps(ctx, apps)
	return slices.DeleteFunc(apps, func(name string) bool { return known[name].IsDatabase() && !slices.Contains(words, name) }), err
}
