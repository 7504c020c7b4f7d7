package databases

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"meshnode/node/api"
	"meshnode/node/host/stat"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const (
	maxDatabases = 200
	// Each database has two ports from firstPort on, which no well-known program and no ephemeral socket takes.
	firstPort, portPairs = 21200, 400
	inspectTimeout       = 5 * time.Second
)

func (m *Manager) prepare(ctx context.Context, j job) (api.DatabaseResult, error) {
	if spec.ValidateName(j.Project) != nil || !slices.Contains(spec.Engines(), j.Engine) {
		return api.DatabaseResult{}, api.Errorf(api.CodeInvalid, "", "the project %q cannot have a %q database", j.Project, j.Engine)
	}
	err := m.requireSupport(ctx)
	if err == nil && j.Source != nil {
		_, err = m.cluster.Propose(ctx, fsm.Command{Identify: &fsm.SetSource{Project: j.Project, Source: *j.Source}})
	}
	if err != nil {
		return api.DatabaseResult{}, err
	}
	var target string
	r, err := update(ctx, m, j.Secret(), func(r *record) (err error) {
		r.followPrimary(m.findReplicaSet())
		target, err = m.chooseServer(j, *r)
		if err == nil && r.Name == "" {
			*r, err = newRecord(j.DatabaseID, m.listRecords(), m.cluster.State())
		}
		if r.isIncomplete() {
			r.Node = target
		}
		return err
	})
	if err != nil {
		return api.DatabaseResult{}, err
	}
	return api.DatabaseResult{Database: m.describe(ctx, r), Password: r.Password, Target: target}, nil
}

// chooseServer keeps databases together, so that a project depends on as few servers as possible.
func (m *Manager) chooseServer(j job, r record) (string, error) {
	candidates, set := []string{j.Node}, m.findReplicaSet()
	if j.Node == "" {
		candidates = []string{r.Node}
		if j.Engine == spec.Postgres {
			candidates = append(candidates, set.Primary)
		}
		for _, other := range m.listRecords() {
			candidates = append(candidates, other.Node)
		}
		candidates = append(append(candidates, m.cluster.Node), m.cluster.PermanentNames()...)
	}
	for _, node := range candidates {
		node = findPrimary(set, j.Engine, node)
		switch {
		case m.isMember(node) && m.isUp(node):
			return node, nil
		case j.Engine == spec.Postgres && set.Has(node):
			return "", api.Errorf(api.CodeUnavailable, "see: meshnode status", "the replicated PostgreSQL has no primary now")
		}
	}
	return "", api.Errorf(api.CodeInvalid, "see: meshnode members", "%q is not a permanent server that is up", j.Node)
}

var unusualInName = regexp.MustCompile(`[^a-z0-9]+`)

func newRecord(id spec.DatabaseID, others []record, state *spec.Cluster) (r record, _ error) {
	base := strings.Trim(unusualInName.ReplaceAllString(strings.ToLower(id.Project), "_"), "_")
	if base < "a" || strings.HasPrefix(base+"_", "pg_") { // SQL's names begin with a letter, and PostgreSQL reserves pg_
		base = "db_" + base
	}
	suffix := strings.ToLower(rand.Text()[:5])
	r.DatabaseID, r.Name, r.Password, r.Created = id, fmt.Sprintf("%.30s_%s", base, suffix), rand.Text(), time.Now().UTC()
	r.App = fmt.Sprintf("%.80s-%s", id.Project, id.Engine)
	if state.Apps.Has(r.App) || slices.ContainsFunc(others, func(o record) bool { return o.App == r.App }) {
		r.App += "-" + suffix
	}
	taken := make(map[string]bool)
	for app := range state.Apps.Pointers() {
		for _, addr := range slices.Concat(app.Listen, app.Learned) {
			taken[addr[strings.LastIndex(addr, ":")+1:]] = true
		}
	}
	for _, o := range others {
		taken[fmt.Sprint(o.Port)] = true
	}
	for _, i := range mathrand.Perm(portPairs) { // by chance, so that the records of two clusters can meet in one
		r.Port = firstPort + 2*i
		if len(others) < maxDatabases && !taken[fmt.Sprint(r.Port)] && !taken[fmt.Sprint(r.Port+1)] {
			return r, nil
		}
	}
	return record{}, api.Errorf(api.CodeConflict, "delete one: meshnode db list", "a cluster has at most %d databases", maxDatabases)
}

// create first looks for surviving replicas of a record that has come from a snapshot, since they have newer data than any backup.
func (m *Manager) create(ctx context.Context, j job, r record) error {
	if r.Engine == spec.Postgres && m.adoptReplicaSet(ctx, j, r.Node) {
		r.followPrimary(m.findReplicaSet())
	}
	return m.runAt(ctx, r.Node, api.DatabaseCreate, j)
}

// createHere makes an empty database only for a record that never had data.
func (m *Manager) createHere(ctx context.Context, _ job, r record) error {
	if r.Node != m.cluster.Node {
		return movedError(r)
	}
	if r.isIncomplete() {
		err := m.open(r).Create(ctx)
		if err != nil {
			return fmt.Errorf("create the database on %s: %w", m.cluster.Node, err)
		}
	}
	_, err := m.open(r).Inspect(ctx)
	if err != nil {
		return api.Errorf(api.CodeConflict, "if its data is lost: "+api.FormatDatabaseCommand("restore", r.DatabaseID),
			"%s exists, but does not answer on %s: %v", r.App, m.cluster.Node, err)
	}
	return m.commitServer(ctx, r, m.cluster.Node)
}

func movedError(r record) error {
	return api.Errorf(api.CodeConflict, "see: meshnode db list", "%s has moved to %s meanwhile", r.App, r.Node)
}

// commitServer records that a server has the data now, unless another operation has moved the database since r was read.
func (m *Manager) commitServer(ctx context.Context, r record, node string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	updated, err := m.updateRecord(ctx, r, func(current *record) error {
		if current.Node != r.Node { // also after a failover, which thaws the source of a move
			return movedError(*current)
		}
		current.Node, current.Cluster = node, m.cluster.State().ID
		return nil
	})
	if err != nil {
		return err
	}
	err = m.syncService(ctx, updated)
	if api.CodeOf(err) == api.CodeConflict && m.cluster.CatchUp(ctx) == nil && m.hasService(updated) { // its new server was faster
		return nil
	}
	return err
}

func (m *Manager) inspectHere(ctx context.Context, j job) (result api.DatabaseResult, err error) {
	r, err := m.findRecord(j.DatabaseID)
	if err != nil {
		return result, err
	}
	if !stat.MayExist(r.SettingsFile()) { // an instance may go on answering from its memory
		return result, fmt.Errorf("the data folder %s is missing", r.Folder())
	}
	usage, err := m.open(r).Inspect(ctx)
	if usage.IsStandby {
		return result, fmt.Errorf("%s has only a standby of %s", m.cluster.Node, r.App)
	}
	result.Bytes = usage.Bytes
	return result, err
}

func newJob(id spec.DatabaseID, progress io.Writer) job {
	return job{api.DatabaseRequest{DatabaseID: id}, api.Stdio{Out: io.Discard, Err: progress}}
}

func (m *Manager) describe(ctx context.Context, r record) api.Database {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	d := r.Database
	d.Backups, d.Former = append([]api.DatabaseCopy{}, d.Backups...), append([]api.DatabaseCopy{}, d.Former...)
	switch {
	case r.isIncomplete():
		d.State = api.DatabaseIncomplete
	case !m.hasServer(r):
		d.State, d.IsForeign = api.DatabaseLost, r.Cluster != m.cluster.State().ID
	default:
		found, err := m.askAt(ctx, r.Node, actionInspect, newJob(r.DatabaseID, io.Discard))
		d.State, d.Bytes = api.DatabaseUp, found.Bytes
		if err != nil {
			d.State = api.DatabaseDown
		}
	}
	return d
}

func (m *Manager) list(ctx context.Context, _ api.Request, _ api.None) ([]api.Database, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*inspectTimeout)
	defer cancel()
	records := m.listRecords()
	all := make([]api.Database, len(records))
	var replication *api.Replication
	if m.findReplicaSet().Name != "" {
		replication, _ = m.DescribeReplication(m.opts.Gather(ctx, api.Brief()))
	}
	var group errgroup.Group
	group.SetLimit(maxOperations / 4)
	for i, r := range records {
		group.Go(func() error {
			all[i] = m.describe(ctx, r)
			if r.Engine == spec.Postgres && m.hasServer(r) && replication.Has(r.Node) {
				all[i].Replication = replication
			}
			return nil
		})
	}
	err := group.Wait()
	slices.SortFunc(all, func(a, b api.Database) int { return cmp.Compare(a.App, b.App) })
	return all, err
}
