package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/servers"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func dataVerb() verb {
	return verb{
		name: "data", args: "list|move|restore|forget <app> [snapshot|path]",
		brief: "show, move or restore the files that an app has written",
		more: []string{
			"move stops the apps that use the data, copies it from all servers to one, and starts them there",
			"with one worker each. Where a file differs between servers, one version is used; the others",
			"are kept and listed. If the move fails, the apps start again where they were.",
			"",
			"The files are copied to a second server and to the bucket each hour, and stay for a week.",
			"restore -at brings back the files that were deleted since, or those at a path. It replaces",
			"none: the earlier version of a changed file is put aside, and the command says where.",
			"",
			"If a server with such files is removed or comes back empty, they count as missing: an app",
			"tied to them does not start, and no snapshot is complete. restore takes their last copy,",
			"or a snapshot.",
			"forget gives them up, or confirms that you have brought them back yourself.",
		},
		examples: []string{"meshnode data list shop", "meshnode data move shop", "meshnode data move shop -to web-2",
			"meshnode data restore shop", "meshnode data restore shop -at 14:00 uploads/photo.jpg"},
		declare: func(fs *flag.FlagSet) action {
			m := &dataMover{changeFlags: declareChange(fs)}
			fs.StringVar(&m.to, "to", "", "`server` where the data goes (default the server that has or had most of it)")
			fs.StringVar(&m.prefer, "prefer", "", "`server` with move: whose version of a file is used (default the same)")
			fs.StringVar(&m.keyFile, "key-file", "", "`file` with restore: the cluster key the snapshot was saved with, if different")
			fs.Var(&m.at, "at", "`time` with restore: take the last copy before it, like 14:00 or 'yesterday 9:00'")
			fs.Bool("yes", false, "accepted as by the other restores; this one replaces no file, and so never asks")
			return func(ctx context.Context, c *console, in input) error {
				most := map[string]int{"list": 2, "move": 2, "forget": 2, "restore": 3}
				if len(in.args) < 2 || in.after != nil || len(in.args) > most[in.args[0]] {
					return usagef("write list, move, restore or forget, and an app")
				}
				if !m.at.IsZero() && in.args[0] != "restore" {
					return usagef("-at is for restore")
				}
				if m.detach {
					return usagef("-detach: this command leads the move, so it has to wait")
				}
				return m.with(c, func(client *api.Client) error {
					m.c, m.client = c, client
					if err := m.loadProject(ctx, in.args[1]); err != nil {
						return err
					}
					switch in.args[0] {
					case "list":
						return m.listData(ctx)
					case "move":
						return m.moveData(ctx)
					case "forget":
						return m.resolveMissing(ctx, nil)
					}
					return m.restoreData(ctx, cmp.Or(in.args[2:]...))
				})
			}
		},
	}
}

type dataMover struct {
	*changeFlags
	to, prefer string
	keyFile    string
	at         momentFlag
	c          *console
	client     *api.Client

	status   api.Status
	projects api.Projects
	app      spec.App
	users    []spec.App  // of the data, including app
	bundle   spec.Bundle // selects the data
}

func (m *dataMover) loadProject(ctx context.Context, name string) error {
	named, err := fetchProjectApps(ctx, m.client, name, "")
	if err != nil {
		return err
	}
	named = slices.DeleteFunc(named, func(a spec.App) bool { return a.Bundle.IsZero() })
	if len(named) == 0 || slices.ContainsFunc(named, func(a spec.App) bool { return a.Bundle.Project != named[0].Bundle.Project }) {
		return usagef("%s is not one deployed project; the files of an app that runs in place are yours to move", name)
	}
	m.app = named[max(0, slices.IndexFunc(named, func(a spec.App) bool { return !a.LooksLikeStep() && !a.Job() }))]
	var statusErr error
	m.status, statusErr = api.Ask(ctx, m.client, api.OpStatus, api.None{})
	m.projects, err = api.Ask(ctx, m.client, api.OpProjects, api.None{})
	project, appsErr := fetchProjectApps(ctx, m.client, m.app.ProjectName(), "")
	m.users, m.bundle = planning.SelectDataUsers(m.app, project, m.projects.Data)
	return cmp.Or(statusErr, err, appsErr)
}

func (m *dataMover) listData(ctx context.Context) error {
	byServer := maps.Collect(maps.All(m.projects.Data[m.bundle.Project]))
	for _, lost := range m.listMissing() {
		m.c.say("warning: %s lacks %s", m.app.Name, lost)
	}
	if m.json {
		return m.c.printJSON(byServer)
	}
	if len(byServer) == 0 {
		return m.c.print("no server has data of %s", m.app.Name)
	}
	table := layout.NewTable("NODE", "PATH")
	for _, node := range slices.Sorted(maps.Keys(byServer)) {
		for _, path := range byServer[node] {
			table.Row(node, spec.DescribePaths([]string{path}))
		}
	}
	return m.c.printText(table.String() + m.formatCopies(ctx))
}

func (m *dataMover) checkMove() error {
	missing := m.listMissing()
	if len(missing) > 0 {
		return api.Errorf(api.CodeConflict, "first restore or forget them; see: meshnode help data", "%s lacks %s", m.app.Name, missing[0])
	}
	all := m.app
	all.Bundle = m.bundle
	for _, node := range m.projects.Data.ServersOf(all.WithFoundData(m.projects.Data).Bundle) {
		if servers.FindMember(m.status, node).Status != "alive" {
			return api.Errorf(api.CodeConflict,
				"bring it back, or remove it: "+m.client.AdaptRemedy("meshnode force-leave ")+api.ShellQuote(node),
				"nothing was changed: %s has data of %s, and is down", node, m.app.Name)
		}
	}
	if slices.ContainsFunc(m.users, func(a spec.App) bool { return a.Rollout.Open() || a.Step.State == spec.Running }) {
		return api.Errorf(api.CodeConflict, "wait for its end, promote it or roll it back", "a release of %s is under way", m.app.Name)
	}
	return nil
}

// measureData returns the size of the data on each server that has some, and these servers with the one whose versions are used first.
func (m *dataMover) measureData(ctx context.Context) (sizes map[string]api.DataMoveResult, holders []string, err error) {
	sizes = make(map[string]api.DataMoveResult)
	for _, s := range m.status.Members {
		if s.Status != "alive" {
			continue
		}
		sizes[s.Node], err = m.client.MoveData(ctx, s.Node, api.DataMeasure, api.DataMove{Bundle: m.bundle})
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", s.Node, err)
		}
	}
	holders = planning.RankHolders(m.app, sizes, time.Now())
	first := slices.Index(holders, m.prefer)
	if first < 0 && m.prefer != "" {
		return nil, nil, usagef("-prefer: %s has no data of %s; see: meshnode data list %[2]s", m.prefer, m.app.Name)
	} else if first > 0 {
		holders = slices.Insert(slices.Delete(holders, first, first+1), 0, m.prefer)
	}
	return sizes, holders, nil
}

// listDataServers returns the servers that data can move to.
func listDataServers(status api.Status) (usable []string) {
	for _, s := range status.Members {
		if s.Status == "alive" && !s.NoWorkers && !s.Temporary {
			usable = append(usable, s.Node)
		}
	}
	return usable
}

func (m *dataMover) chooseServer(holders []string) error {
	usable := listDataServers(m.status)
	candidates := slices.Concat(holders, slices.Sorted(maps.Keys(m.app.Placed)), usable)
	m.to = cmp.Or(m.to, cmp.Or(slices.DeleteFunc(candidates, func(node string) bool { return !slices.Contains(usable, node) })...))
	if !slices.Contains(usable, m.to) {
		return usagef("-to: %q is no permanent server that takes workers now; choose from: %s", m.to, layout.ListOrDash(usable))
	}
	return nil
}

// moveData leaves each server's files in place until the apps run on the new one, so it can fail or be repeated at any point.
func (m *dataMover) moveData(ctx context.Context) error {
	if err := m.checkMove(); err != nil {
		return err
	}
	_, holders, err := m.measureData(ctx)
	if err = cmp.Or(err, m.chooseServer(holders)); err != nil {
		return err
	}
	r := m.newRunner(ctx, m.c, m.client, wording{})
	isElsewhere := func(node string) bool { return node != m.to }
	isMisplaced := func(a spec.App) bool {
		return !reflect.DeepEqual(a.Placement, planning.PlaceWithData(a, m.to).Placement)
	}
	if !slices.ContainsFunc(holders, isElsewhere) && !slices.ContainsFunc(m.users, isMisplaced) {
		m.c.say("%s and its data are on %s already", m.app.Name, m.to)
		return m.finishRollout(ctx, m.c, r)
	}
	if _, err := m.client.MoveData(ctx, m.to, api.DataPrepare, api.DataMove{Bundle: m.bundle}); err != nil {
		return fmt.Errorf("nothing was changed: %s cannot get the release: %w", m.to, err)
	}
	holders, err = m.switchServer(ctx, r)
	for _, node := range holders {
		if err == nil && r.Succeeded() && isElsewhere(node) {
			err = m.clearServer(ctx, node)
		}
	}
	if err != nil {
		return err
	}
	return m.finishRollout(ctx, m.c, r)
}

// switchServer stops the apps, copies their data and starts them with it. It returns the servers that had data.
func (m *dataMover) switchServer(ctx context.Context, r *rollout.Runner) (holders []string, err error) {
	running := spec.NamesOf(slices.DeleteFunc(slices.Clone(m.users), func(a spec.App) bool { return a.Stopped || !a.Step.IsZero() }))
	defer func() {
		if err != nil && len(running) > 0 && m.applyQuietly(context.WithoutCancel(ctx), running, restartStopped) { // even after Ctrl-C
			m.c.say("started %s again; the move has not ended, and no server has given up its files", strings.Join(running, ", "))
		}
	}()
	if len(running) > 0 {
		m.c.say("stopping %s while the data moves to %s", strings.Join(running, ", "), m.to)
	}
	if !m.applyQuietly(ctx, running, sendStop) {
		return nil, errors.New("no data has moved, because an app did not stop")
	}
	sizes, holders, err := m.measureData(ctx) // another server may have got its first file meanwhile
	for _, node := range holders {
		if err == nil && node != m.to {
			err = m.fetchData(ctx, node, holders[0], sizes[node])
		}
	}
	current, appsErr := m.client.Apps(ctx, spec.NamesOf(m.users))
	if err = cmp.Or(err, appsErr); err != nil {
		return nil, err
	}
	// The apps are placed while they are stopped. A start that fails then cannot send them back to an outdated copy.
	place := func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
		return planning.Put(ctx, client, current[name], api.StartRequest{App: planning.PlaceWithData(current[name], m.to), Replace: true})
	}
	if !m.applyQuietly(ctx, spec.NamesOf(m.users), place) {
		return nil, errors.New("the data is copied, but not all apps have followed it; repeat the command")
	}
	r.ApplyEach(ctx, running, rollout.Operation{Send: restartStopped})
	return holders, ctx.Err()
}

type withoutProgress struct{ rollout.Observer }

func (withoutProgress) Note(string) {}

// applyQuietly changes each app, prints only failures, and reports whether all went well.
func (m *dataMover) applyQuietly(ctx context.Context, apps []string,
	send func(context.Context, *api.Client, string) (api.Change, error),
) bool {
	flags := *m.changeFlags
	flags.target = &target{json: true}
	r := flags.newRunner(ctx, m.c, m.client, wording{})
	r.Observer = withoutProgress{r.Observer}
	r.ApplyEach(ctx, apps, rollout.Operation{Send: send})
	return r.Succeeded() && ctx.Err() == nil
}

func (m *dataMover) fetchData(ctx context.Context, node, preferred string, size api.DataMoveResult) error {
	in := api.DataMove{Bundle: m.bundle, From: node, Bytes: size.Bytes, Since: size.Since, Prevails: node == preferred}
	m.c.say("copying %s (%s) from %s", layout.Plural(size.Files, "file"), layout.HumanBytes(uint64(in.Bytes)), in.From)
	result, err := m.client.MoveData(ctx, m.to, api.DataFetch, in)
	if err != nil {
		return fmt.Errorf("the data of %s has not reached %s: %w; to repeat it: meshnode data move %s -to %s -prefer %s", node, m.to, err,
			api.ShellQuote(m.app.Name), api.ShellQuote(m.to), api.ShellQuote(preferred))
	}
	if result.ConflictCount > 0 {
		m.c.say("warning: files differ between servers; those of %s come first, and these are kept on %s:", preferred, m.to)
	}
	for _, conflict := range result.Conflicts {
		m.c.say("  %s of %s: %s", spec.DescribePaths([]string{conflict.Path}), conflict.Node, spec.DescribePaths([]string{conflict.KeptAt}))
	}
	if result.ConflictCount > len(result.Conflicts) {
		m.c.say("warning: %d more such files are in %s", result.ConflictCount-len(result.Conflicts), result.Folder)
	}
	return nil
}

func (m *dataMover) clearServer(ctx context.Context, node string) error {
	result, err := m.client.MoveData(ctx, node, api.DataClear, api.DataMove{Bundle: m.bundle})
	if err != nil {
		return fmt.Errorf("the data has moved, but %s still has its copy: %w", node, err)
	}
	m.c.say("the old copy on %s is now in %s", node, result.Folder)
	return nil
}
