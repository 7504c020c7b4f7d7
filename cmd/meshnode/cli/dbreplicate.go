package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/servers"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func (d *dbCommand) replicate(ctx context.Context) error {
	instances, err := d.listInstances(ctx)
	if err != nil {
		return err
	}
	saved, err := d.resolveContext(d.c)
	if err != nil ||
		saved == nil ||
		!saved.UsesSSH() ||
		saved.name == "" {
		return cmp.Or(err, errors.New("this needs SSH logins to three servers; save them: meshnode server add LOGIN LOGIN LOGIN"))
	}
	cluster, err := d.c.openServers(ctx, saved.name, nil)
	if err != nil {
		return err
	}
	defer cluster.Close()
	var lines []string
	var failures error // one database that cannot be repaired must not keep the others from it
	for _, instance := range instances {
		line, err := d.replicateInstance(ctx, cluster, instance)
		failures = errors.Join(failures, err)
		if line != "" {
			lines = append(lines, line)
		}
	}
	if failures != nil {
		for _, line := range lines {
			d.c.say("%s", line)
		}
		return failures
	}
	if !d.undoes {
		lines = append(lines, d.listVerdicts(ctx)...)
	}
	if d.json {
		return d.printResult(ctx, "")
	}
	return d.c.printText(cmp.Or(strings.Join(lines, "\n"), "there are no such replicas") + "\n")
}

// listInstances returns what the command means: PostgreSQL with only its engine and server, and each Redis.
func (d *dbCommand) listInstances(ctx context.Context) (instances []api.Database, err error) {
	engine := d.request.Engine
	if engine != spec.Postgres {
		instances, err = d.listRedis(ctx)
	}
	if err != nil {
		return nil, err
	}
	if engine != spec.Redis {
		postgres, err := d.findPostgres(ctx, len(instances) > 0)
		if err != nil {
			return nil, err
		}
		instances = append(postgres, instances...)
	}
	if len(instances) == 0 && !d.undoes {
		return nil, fmt.Errorf("there is no database to replicate; in your app's folder, run: meshnode db create %s",
			cmp.Or(engine, spec.Postgres))
	}
	return instances, nil
}

// isForOneProject reports whether the command leaves the Redis of other projects alone.
func (d *dbCommand) isForOneProject() bool {
	return d.request.Engine == spec.Redis || d.project != "" || d.stage != ""
}

// listRedis returns that of one project or stage, or else those of production and those that have replicas.
func (d *dbCommand) listRedis(ctx context.Context) ([]api.Database, error) {
	all := slices.DeleteFunc(slices.Clone(d.all), func(one api.Database) bool {
		return one.Engine != spec.Redis || one.State == api.DatabaseIncomplete
	})
	if !d.isForOneProject() {
		return slices.DeleteFunc(all, func(one api.Database) bool { return one.Stage != "" && one.Replication == nil }), nil
	}
	project, err := release.FindProject(ctx, d.c.newCaller(d.Client), d.project, d.stage)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(one api.Database) bool { return one.Project != project.Name })
	if len(all) == 0 && d.request.Engine == spec.Redis {
		d.request.Project = project.Name
		return nil, d.noDatabaseError()
	}
	return all, nil
}

// findPostgres returns at most one instance. The project matters only if there are several.
func (d *dbCommand) findPostgres(ctx context.Context, hasRedis bool) ([]api.Database, error) {
	status, err := api.Ask(ctx, d.Client, api.OpStatus, api.None{})
	if err != nil {
		return nil, err
	}
	state := status.Replication
	all := slices.DeleteFunc(slices.Clone(d.all), func(one api.Database) bool { return one.Engine != spec.Postgres })
	on := func(node string) []api.Database {
		return []api.Database{{DatabaseID: spec.DatabaseID{Engine: spec.Postgres}, Node: node}}
	}
	isOnOneServer := !slices.ContainsFunc(all, func(one api.Database) bool { return one.Node != all[0].Node })
	switch {
	case d.undoes &&
		hasRedis &&
		d.isForOneProject() &&
		!d.hasReplicatedPostgres(ctx):
		return nil, nil
	case d.undoes, state != nil && len(all) == 0:
		return on(""), nil
	case len(all) == 0:
		return nil, nil
	case d.project == "" && state == nil && isOnOneServer:
		return on(all[0].Node), nil
	}
	d.request.Engine = spec.Postgres
	found, err := d.requireDatabase(ctx)
	switch {
	case state != nil && err == nil && found.Replication == nil:
		return nil, fmt.Errorf("a cluster has one replicated PostgreSQL; move %s into it: %s -on-node %s", found.App,
			api.FormatDatabaseCommand("restore", found.DatabaseID), api.ShellQuote(state.Members[0].Node))
	case state != nil && d.project == "":
		return on(""), nil
	case hasRedis && api.CodeOf(err) == api.CodeNotFound:
		return nil, nil
	}
	return on(found.Node), err
}

func (d *dbCommand) hasReplicatedPostgres(ctx context.Context) bool {
	d.request.Engine = spec.Postgres
	found, err := d.requireDatabase(ctx)
	return err == nil && found.Replication != nil
}

// replicateInstance returns a line about the result, or "" if there was nothing to undo.
func (d *dbCommand) replicateInstance(ctx context.Context, cluster *servers.Cluster, instance api.Database) (string, error) {
	r := servers.Replicator{Cluster: cluster, Instance: instance, Databases: d.all, OpenFirewall: d.opensFirewall, Force: d.Force,
		Named: strings.Fields(strings.ReplaceAll(d.request.Node, ",", " ")),
		Run: func(action api.DatabaseAction, r api.DatabaseRequest) (api.DatabaseResult, error) {
			return d.Run(ctx, action, r, nil, nil)
		}}
	if d.undoes {
		node, err := r.Undo(ctx)
		if err != nil || node == "" {
			return "", err
		}
		return cmp.Or(instance.App, "PostgreSQL") + " is only on " + node + " now", d.awaitDatabases(ctx, instance, node)
	}
	state, err := r.Replicate(ctx)
	if err != nil {
		return "", err
	}
	return state.Name() + " " + describeReplication(state), d.awaitDatabases(ctx, instance, state.Primary)
}

// listVerdicts returns what the projects with a database would still lose.
func (d *dbCommand) listVerdicts(ctx context.Context) (lines []string) {
	status, _ := api.Ask(ctx, d.Client, api.OpStatus, api.None{}) // the replicas work all the same
	for _, risk := range status.Projects {
		if slices.ContainsFunc(d.all, func(one api.Database) bool { return one.Project == risk.Project }) {
			lines = append(lines, risk.Verdict)
		}
	}
	return lines
}

func (d *dbCommand) awaitDatabases(ctx context.Context, instance api.Database, node string) error {
	all, err := d.List(ctx)
	for _, one := range all {
		isInIt := one.Instance() == instance.Instance() && one.Node == node
		switch {
		case err != nil || !isInIt || one.State == api.DatabaseIncomplete:
		case one.State == api.DatabaseUp:
			err = d.AwaitService(ctx, api.DatabaseResult{Database: one, Target: node})
		default:
			err = fmt.Errorf("%s is %s; see: meshnode status", one.App, one.State)
		}
	}
	return err
}

// describeReplication continues a sentence that begins with its name.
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
