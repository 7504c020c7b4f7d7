package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/layout"
	"meshnode/cmd/meshnode/servers"
	"meshnode/node/api"
	"meshnode/store/spec"
)

func (d *dbCommand) replicate(ctx context.Context) error {
	status, err := api.Ask(ctx, d.Client, api.OpStatus, api.None{})
	if err != nil {
		return err
	}
	first, err := d.findInstance(ctx, status.Replication)
	if err != nil {
		return err
	}
	saved, err := d.resolveContext(d.c)
	if err != nil || saved == nil || !saved.UsesSSH() || saved.name == "" {
		return cmp.Or(err, errors.New("this needs SSH logins to three servers; save them: meshnode server add LOGIN LOGIN LOGIN"))
	}
	cluster, err := d.c.openServers(ctx, saved.name, nil)
	if err != nil {
		return err
	}
	defer cluster.Close()
	r := servers.Replicator{Cluster: cluster, Databases: d.all, OpenFirewall: d.opensFirewall, Force: d.Force,
		Named: strings.Fields(strings.ReplaceAll(d.request.Node, ",", " ")),
		Run: func(action string, r api.DatabaseRequest) (api.DatabaseResult, error) {
			return d.Run(ctx, action, r, nil, nil)
		}}
	if d.undoes {
		return d.undoReplicas(ctx, &r)
	}
	err = r.Replicate(ctx, first)
	if err == nil {
		status, err = api.Ask(ctx, d.Client, api.OpStatus, api.None{})
	}
	state := cmp.Or(status.Replication, &api.Replication{})
	if err == nil {
		err = d.awaitDatabases(ctx, state.Primary)
	}
	if err != nil {
		return err
	}
	lines := []string{"PostgreSQL " + describeReplication(state)}
	for _, risk := range status.Projects {
		if slices.ContainsFunc(d.all, func(one api.Database) bool { return one.Project == risk.Project && one.Engine == spec.Postgres }) {
			lines = append(lines, risk.Verdict)
		}
	}
	if d.json {
		return d.printResult(ctx, "")
	}
	return d.c.printText(strings.Join(lines, "\n") + "\n")
}

// findInstance returns the server of the PostgreSQL that the command means. The project matters only if there are several.
func (d *dbCommand) findInstance(ctx context.Context, state *api.Replication) (node string, _ error) {
	all := slices.DeleteFunc(slices.Clone(d.all), func(one api.Database) bool { return one.Engine != spec.Postgres })
	switch {
	case d.undoes || state != nil && len(all) == 0:
		return "", nil
	case len(all) == 0:
		return "", errors.New("there is no PostgreSQL to replicate; in your app's folder, run: meshnode db create postgres")
	case d.project == "" && state == nil && !slices.ContainsFunc(all, func(one api.Database) bool { return one.Node != all[0].Node }):
		return all[0].Node, nil
	}
	d.request.Engine = spec.Postgres
	found, err := d.requireDatabase(ctx)
	switch {
	case state != nil && err == nil && found.Replication == nil:
		return "", fmt.Errorf("a cluster has one replicated PostgreSQL; move %s into it: %s -on-node %s", found.App,
			api.FormatDatabaseCommand("restore", found.DatabaseID), api.ShellQuote(state.Members[0].Node))
	case state != nil && d.project == "":
		return "", nil
	}
	return found.Node, err
}

func (d *dbCommand) undoReplicas(ctx context.Context, r *servers.Replicator) error {
	node, err := r.Undo()
	if err == nil {
		err = d.awaitDatabases(ctx, node)
	}
	switch {
	case err != nil:
		return err
	case node == "":
		return d.printResult(ctx, "PostgreSQL is not replicated")
	}
	return d.printResult(ctx, "PostgreSQL is only on %s now", node)
}

func (d *dbCommand) awaitDatabases(ctx context.Context, node string) error {
	all, err := d.List(ctx)
	for _, one := range all {
		switch {
		case err != nil || one.Engine != spec.Postgres || one.Node != node || one.State == api.DatabaseIncomplete:
		case one.State == api.DatabaseUp:
			err = d.AwaitService(ctx, api.DatabaseResult{Database: one, Target: node})
		default:
			err = fmt.Errorf("%s is %s; see: meshnode status", one.App, one.State)
		}
	}
	return err
}

// describeReplication continues a sentence about PostgreSQL.
func describeReplication(r *api.Replication) string {
	var parts []string
	for _, m := range r.Members {
		part := m.Node + " " + m.Role
		if m.Role == api.ReplicaStandby {
			part += " (lag " + layout.HumanBytes(m.Lag) + ")"
		}
		parts = append(parts, part)
	}
	return r.Judge() + ": " + strings.Join(parts, ", ")
}
