package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

func (d *dbCommand) listBucket(ctx context.Context) error {
	result, err := d.Run(ctx, api.BucketList, d.request, nil, nil)
	switch {
	case err != nil:
		return err
	case d.json:
		return d.c.printJSON(append([]api.BackupSet{}, result.Sets...))
	case len(result.Sets) == 0:
		return d.c.print("the bucket has no backup")
	}
	table := layout.NewTable("NAME", "STATE")
	for _, set := range result.Sets {
		state := "incomplete"
		if set.IsComplete {
			state = "complete"
		}
		table.Row(set.Name, state)
	}
	return d.c.printText(table.String())
}

func (d *dbCommand) list(ctx context.Context) error {
	if d.listsOffSite || d.request.Bucket != "" {
		return d.listBucket(ctx)
	}
	shown := slices.DeleteFunc(d.all, func(one api.Database) bool {
		return (d.project != "" && one.Project != appfile.StagedName(d.project, d.stage)) ||
			(d.request.Engine != "" && one.Engine != d.request.Engine)
	})
	d.addArchives(ctx, shown)
	switch {
	case d.json:
		return d.c.printJSON(shown)
	case len(shown) == 0:
		return d.c.print("there are no databases; in your app's folder, run: meshnode db create postgres")
	}
	return d.c.printText(formatDatabases(shown, time.Now()))
}

// addArchives is left to "db list", because it asks all servers and the bucket.
func (d *dbCommand) addArchives(ctx context.Context, all []api.Database) {
	if !slices.ContainsFunc(all, func(one api.Database) bool { return one.Engine == spec.Postgres }) {
		return
	}
	archives, err := api.Ask(ctx, d.Client, api.OpArchives, api.None{})
	if err != nil {
		d.c.say("warning: the moments that can be restored are not known: %v", err)
	}
	for i, one := range all {
		archive, isKnown := archives[one.App]
		if isKnown {
			all[i].Archive = &archive
		}
	}
}

// formatArchives has a row for each span, so a gap is between two rows.
func formatArchives(all []api.Database, now time.Time) string {
	table := layout.NewTable("DATABASE", "ANY MOMENT FROM", "UNTIL", "KEPT ON", "LAST TRIAL")
	hasRows, unread := false, ""
	for _, d := range all {
		if d.Archive == nil {
			continue
		}
		hasRows, unread = true, cmp.Or(unread, d.Archive.Unread)
		if len(d.Archive.Spans) == 0 {
			table.Row(d.App, "none", "-", "-", "-")
		}
		for i, span := range d.Archive.Spans {
			places, proven := "-", "-"
			if i == len(d.Archive.Spans)-1 {
				places = layout.OrDash(strings.ReplaceAll(strings.Join(d.Archive.Places, ","), "the bucket", "bucket"))
				proven = formatAgo(d.Archive.Proven, now)
			}
			table.Row(d.App, formatMoment(span.From.In(now.Location())), formatMoment(span.Until.In(now.Location())), places, proven)
		}
	}
	switch {
	case !hasRows:
		return ""
	case unread != "":
		return "\n" + table.String() + "there may be more: " + unread + "\n"
	}
	return "\n" + table.String()
}

func formatAgo(at, now time.Time) string {
	if at.IsZero() {
		return "none"
	}
	return layout.HumanDuration(max(now.Sub(at).Seconds(), 0)) + " ago"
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
	copies, hasCopies := layout.NewTable("DATABASE", "KIND", "NAME", "NODE", "SIZE", "ALSO ON"), false
	size := func(bytes uint64) string {
		if bytes == 0 {
			return "-"
		}
		return layout.HumanBytes(bytes)
	}
	replicas := make(map[string]string) // by Replication.App, so PostgreSQL is there once, and first
	for _, d := range all {
		if d.Replication != nil {
			replicas[d.Replication.App] = formatReplicas(d.Replication)
		}
		proven := formatAge(d.Backups, now, func(b api.DatabaseCopy) bool { return !b.IsAway })
		offSite := formatAge(d.ListBackups(), now, func(b api.DatabaseCopy) bool { return b.OffSite != "" })
		state := d.State
		if d.OwnURLFile != "" {
			state += ", unused"
		}
		table.Row(d.App, d.Project, d.Node, state, size(d.Bytes), proven, offSite)
		for _, b := range d.ListBackups() {
			others := slices.Clone(b.Others)
			if b.OffSite != "" {
				others = append(others, "bucket")
			}
			copies.Row(d.App, describeBackup(b), b.Name, layout.OrDash(b.Node), size(b.Bytes), layout.OrDash(strings.Join(others, ",")))
		}
		for _, f := range d.Former {
			copies.Row(d.App, "former", f.Name, f.Node, "-", "-")
		}
		hasCopies = hasCopies || len(d.ListBackups())+len(d.Former) > 0
	}
	text := table.String()
	for _, app := range slices.Sorted(maps.Keys(replicas)) {
		text += replicas[app]
	}
	text += formatArchives(all, now)
	if !hasCopies {
		return text
	}
	return text + "\n" + copies.String()
}

// formatAge says how old the newest backup is that counts.
func formatAge(backups []api.DatabaseCopy, now time.Time, counts func(api.DatabaseCopy) bool) string {
	i := slices.IndexFunc(backups, counts)
	if i < 0 {
		return "none"
	}
	return formatAgo(backups[i].Time, now)
}

func describeBackup(b api.DatabaseCopy) string {
	switch {
	case b.IsAway:
		return "away"
	case b.Reason != "":
		return "unproven"
	}
	return "backup"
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
	return "\n" + r.Name() + " " + r.Judge() + ":\n" + table.String()
}

// refuseLastCopy keeps a server in the cluster while a working database is on it.
func refuseLastCopy(ctx context.Context, client *api.Client, node string) error {
	all, _ := api.Ask(ctx, client, api.OpDatabases, api.None{}) // on error, nothing is added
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
