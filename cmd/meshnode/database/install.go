package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// sizeConnections allows for three projects with a worker on every core, a pool of ten in each, and twice as many during a deploy.
func sizeConnections(status api.Status) int {
	const projects, perWorker, least, most = 3, 2 * 10, 500, 5000
	cores, workers := 0, 0
	for _, m := range status.Members {
		cores += m.Cores
	}
	for _, app := range status.Apps {
		workers += app.Workers
	}
	return min(max(perWorker*max(projects*cores, workers), least), most)
}

// install sets up the instance on d.Target, and the programs for backups on two other servers.
func (c Command) install(ctx context.Context, d api.DatabaseResult, goal dbsetup.InstanceGoal) error {
	const backupServers = 2
	status, statusErr := api.Ask(ctx, c.Client, api.OpStatus, api.None{})
	installers, err := c.Installers()
	if cmp.Or(statusErr, err) != nil {
		return cmp.Or(statusErr, err)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	others := slices.DeleteFunc(slices.Clone(status.Members), func(m api.MemberStatus) bool {
		return m.Temporary || m.Node == d.Target || installers[m.Node] == nil
	})
	for _, m := range others[:min(len(others), backupServers)] {
		wg.Go(func() {
			err := installers[m.Node](ctx, dbsetup.Instance{DatabaseResult: api.DatabaseResult{Database: d.Database}})
			if err != nil {
				fmt.Fprintf(c.Progress, "warning: %s cannot keep backups: %v\n", m.Node, err)
			}
		})
	}
	if installers[d.Target] == nil {
		return c.checkRunning(ctx, d)
	}
	if d.Engine == spec.Postgres && status.Replication.Has(d.Target) {
		stored, err := c.Run(ctx, api.ReplicasGet, api.DatabaseRequest{}, nil, nil)
		if err != nil {
			return err
		}
		d.Replicas, goal = stored.Replicas, dbsetup.Existing
	}
	return installers[d.Target](ctx, dbsetup.Instance{DatabaseResult: d, Goal: goal, Resizes: c.Connections > 0,
		Connections: cmp.Or(c.Connections, sizeConnections(status))})
}

// checkRunning lets an operator who is not root use an instance that runs already.
func (c Command) checkRunning(ctx context.Context, d api.DatabaseResult) error {
	all, err := c.List(ctx)
	if err != nil || (c.Connections == 0 && slices.ContainsFunc(all, func(other api.Database) bool {
		return other.State == api.DatabaseUp && other.Node == d.Target && other.Instance() == d.Instance()
	})) {
		return err
	}
	return api.Errorf(api.CodeForbidden, "use a context with its SSH login, or run this there with sudo and -project "+
		api.ShellQuote(d.Project), "setting up %s on %s needs root", d.Engine, d.Target)
}

// prepare records a new database only if this operator can set it up.
func (c Command) prepare(ctx context.Context, r api.DatabaseRequest) (none api.DatabaseResult, _ error) {
	all, err := c.List(ctx)
	if err != nil {
		return none, err
	}
	if !slices.ContainsFunc(all, func(d api.Database) bool { return d.DatabaseID == r.DatabaseID }) {
		err = c.checkRights(ctx, r)
	}
	if err != nil {
		return none, err
	}
	return c.Run(ctx, api.DatabasePrepare, r, nil, nil)
}

func (c Command) checkRights(ctx context.Context, r api.DatabaseRequest) error {
	d, err := c.Run(ctx, api.DatabaseChoose, r, nil, nil)
	if err != nil {
		return err
	}
	installers, err := c.Installers()
	if err != nil || installers[d.Target] != nil {
		return err
	}
	return c.checkRunning(ctx, d)
}

// Extend installs an extension's package on all servers that have PostgreSQL, and creates the extension in a database.
func (c Command) Extend(ctx context.Context, d api.DatabaseResult, name string) error {
	installers, err := c.Installers()
	if err != nil {
		return err
	}
	for _, node := range slices.Sorted(maps.Keys(installers)) {
		err = installers[node](ctx, dbsetup.Instance{Goal: dbsetup.Extended, Extension: name})
		if err != nil {
			return err
		}
	}
	if spec.NeedsPreload(name) {
		err = c.preload(ctx, d, name)
	}
	if err != nil {
		return err
	}
	return c.do(ctx, api.DatabaseExtend, api.DatabaseRequest{DatabaseID: d.DatabaseID, Extension: name})
}

// preload restarts a database's instance with an extension's library, unless it has that.
func (c Command) preload(ctx context.Context, d api.DatabaseResult, name string) error {
	installers, err := c.Installers()
	if err != nil {
		return err
	}
	if installers[d.Target] == nil {
		return api.Errorf(api.CodeForbidden, "use a context with its SSH login, or run this there with sudo", "%s needs root on %s", name,
			d.Target)
	}
	stored, err := c.Run(ctx, api.ReplicasGet, api.DatabaseRequest{}, nil, nil)
	if err != nil {
		return err
	}
	d.Replicas = stored.Replicas
	err = installers[d.Target](ctx, dbsetup.Instance{DatabaseResult: d, Goal: dbsetup.Preloaded, Extension: name})
	if err != nil {
		return err
	}
	return c.AwaitService(ctx, d)
}

// Upgrade brings the PostgreSQL of a server to the newest major version of its system. all are its databases.
func (c Command) Upgrade(ctx context.Context, node string, all []api.Database) error {
	installers, err := c.Installers()
	if err != nil {
		return err
	}
	if installers[node] == nil {
		return api.Errorf(api.CodeForbidden, "use a context with its SSH login, or run this there with sudo", "this needs root on %s", node)
	}
	for _, d := range all {
		if d.State == api.DatabaseUp {
			err = errors.Join(err, c.BackUp(ctx, d.DatabaseID))
		}
	}
	if err != nil && !c.Force {
		return fmt.Errorf("nothing was changed: %w; correct that, or add -force", err)
	}
	err = installers[node](ctx, dbsetup.Instance{Goal: dbsetup.Upgraded})
	for _, d := range all {
		if err == nil {
			err = c.AwaitService(ctx, api.DatabaseResult{Database: d, Target: node})
		}
	}
	return err
}

// Try loads a dump, or r.Copy, into a scratch instance on the server that would get it.
func (c Command) Try(ctx context.Context, r api.DatabaseRequest, dump io.Reader) error {
	d, err := c.Run(ctx, api.DatabaseChoose, r, nil, nil)
	if err != nil {
		return err
	}
	installers, err := c.Installers()
	if err == nil && installers[d.Target] != nil {
		err = installers[d.Target](ctx, dbsetup.Instance{DatabaseResult: d, Goal: dbsetup.ProgramsOnly})
	}
	if err != nil {
		return err
	}
	r.Node = d.Target
	return c.load(ctx, api.DatabaseTry, r, dump)
}
