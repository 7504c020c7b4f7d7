package databases

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const (
	maxDatabases = 200
	// Each database has two ports from firstPort on, which no well-known program and no ephemeral socket takes.
	firstPort, portPairs = 21200, 400
	inspectTimeout       = 5 * time.Second
)

// lockTimeout outlasts the clean-up after an interrupted command.
const lockTimeout = time.Minute

// instances creates, restores, moves and watches the databases themselves.
type instances struct {
	*records
	backups    *backups
	replicator *replicator
	archiver   *archiver
	changing   *semaphore.Weighted // held while a database of this server changes
	findings   atomic.Pointer[[]api.Warning]
	disk       diskGuard
}

// withLock adapts a change of this server's databases.
func (m *instances) withLock(do func(context.Context, job, record) error) action {
	return func(ctx context.Context, j job) (api.DatabaseResult, error) {
		waitCtx, cancel := context.WithTimeout(ctx, lockTimeout)
		defer cancel()
		return m.runLocked(ctx, waitCtx, m.changing, j, do)
	}
}

// choose returns the server that a database has or would get.
func (m *instances) choose(_ context.Context, j job) (result api.DatabaseResult, err error) {
	r, _ := m.findRecord(j.DatabaseID) // it need not exist
	result.DatabaseID = j.DatabaseID
	result.Target, err = m.chooseServer(j, r)
	return result, err
}

func (m *instances) prepare(ctx context.Context, j job) (api.DatabaseResult, error) {
	if spec.ValidateName(j.Project) != nil || !slices.Contains(spec.Engines(), j.Engine) {
		return api.DatabaseResult{}, api.Errorf(api.CodeInvalid, "", "the project %q cannot have a %q database", j.Project, j.Engine)
	}
	if m.config.State().HasPreview(j.Project) {
		return m.prepareOfPreview(ctx, j)
	}
	if j.Source != nil {
		_, err := m.config.Propose(ctx, fsm.Command{Identify: &fsm.SetSource{Project: j.Project, Source: *j.Source}})
		if err != nil {
			return api.DatabaseResult{}, err
		}
	}
	ownURLFile, err := m.findOwnURL(ctx, j.DatabaseID)
	if err != nil {
		return api.DatabaseResult{}, err
	}
	var target string
	r, err := databaseRecord(m.store(), j.DatabaseID).Update(ctx, func(r *record) (err error) {
		r.followPrimary(m.findReplicaSet())
		target, err = m.chooseServer(j, *r)
		if err == nil && r.Name == "" {
			*r, err = newRecord(j.DatabaseID, m.listRecords(), m.config.State(), m.now())
			r.OwnURLFile = ownURLFile
		}
		if r.isIncomplete() {
			r.Node = target
		}
		return err
	})
	if err != nil {
		return api.DatabaseResult{}, err
	}
	result := api.DatabaseResult{Database: m.describe(ctx, r), Password: r.Password, Target: target}
	if m.hasSentinels(r) {
		result.Replicas = r.Replicas
	}
	return result, nil
}

// findOwnURL returns the file with a URL that a new database would hide from its project's apps, or "".
func (m *instances) findOwnURL(ctx context.Context, id spec.DatabaseID) (string, error) {
	_, exists := m.config.State().Secrets[id.Secret()]
	if exists || m.opts.FindOwnURL == nil {
		return "", nil
	}
	return m.opts.FindOwnURL(ctx, id.Project, id.Engine.Variable())
}

func (m *instances) use(ctx context.Context, _ job, r record) error {
	_, err := m.updateRecord(ctx, r, func(current *record) error {
		current.OwnURLFile = ""
		return nil
	})
	return err
}

// chooseServer keeps databases together, so that a project depends on as few servers as possible.
func (m *instances) chooseServer(j job, r record) (string, error) {
	if m.hasSentinels(r) && m.hasServer(r) {
		return m.findRedisPrimary(j, r)
	}
	candidates, set := []string{j.Node}, m.findReplicaSet()
	if j.Node == "" {
		candidates = []string{r.Node}
		if j.Engine == spec.Postgres {
			candidates = append(candidates, set.Primary)
		}
		for _, other := range m.listBackedUp() {
			candidates = append(candidates, other.Node)
		}
		candidates = append(append(candidates, m.self), m.servers.listNames()...)
	}
	for _, node := range candidates {
		node = findPrimary(set, j.Engine, node)
		switch {
		case m.canReach(node):
			return node, nil
		case j.Engine == spec.Postgres && set.Has(node):
			return "", api.Errorf(api.CodeUnavailable, "see: meshnode status", "the replicated PostgreSQL has no primary now")
		}
	}
	return "", api.Errorf(api.CodeInvalid, "see: meshnode members", "%q is not a permanent server that is up", j.Node)
}

// findRedisPrimary refuses another server, because the replicas would go on without the database.
func (m *instances) findRedisPrimary(j job, r record) (string, error) {
	undo := api.FormatDatabaseCommand("replicate", r.DatabaseID) + " -undo"
	switch {
	case !m.canReach(r.Node):
		return "", api.Errorf(api.CodeUnavailable, "start its servers, or if they are lost: "+undo+" -force -on-node NAME",
			"%s has no primary now", r.App)
	case j.Node != "" && !r.Replicas.Has(j.Node):
		return "", api.Errorf(api.CodeConflict, "first run: "+undo, "%s is replicated, so it cannot move to %s", r.App, j.Node)
	}
	return r.Node, nil
}

var unusualInName = regexp.MustCompile(`[^a-z0-9]+`)

func newRecord(id spec.DatabaseID, others []record, state *spec.Cluster, now time.Time) (r record, _ error) {
	base := strings.Trim(unusualInName.ReplaceAllString(strings.ToLower(id.Project), "_"), "_")
	if base < "a" || strings.HasPrefix(base+"_", "pg_") { // SQL's names begin with a letter, and PostgreSQL reserves pg_
		base = "db_" + base
	}
	suffix := strings.ToLower(rand.Text()[:5])
	r.DatabaseID, r.Name, r.Password, r.Created = id, fmt.Sprintf("%.30s_%s", base, suffix), rand.Text(), now.UTC()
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
func (m *instances) create(ctx context.Context, j job, r record) error {
	if r.Engine == spec.Postgres && m.replicator.adoptReplicaSet(ctx, j, r.Node) {
		r.followPrimary(m.findReplicaSet())
	}
	r = m.replicator.adoptRedisSet(ctx, j, r)
	return m.runAt(ctx, r.Node, peerCreate, j)
}

// createHere makes an empty database only for a record that never had data.
func (m *instances) createHere(ctx context.Context, _ job, r record) error {
	if r.Node != m.self {
		return movedError(r)
	}
	if r.isIncomplete() {
		err := m.open(r).Create(ctx)
		if err != nil {
			return fmt.Errorf("create the database on %s: %w", m.self, err)
		}
	}
	usage, err := m.open(r).Inspect(ctx)
	if err != nil {
		return api.Errorf(api.CodeConflict, "if its data is lost: "+api.FormatDatabaseCommand("restore", r.DatabaseID),
			"%s exists, but does not answer on %s: %v", r.App, m.self, err)
	}
	if usage.IsStandby && r.Engine == spec.Redis {
		undo := api.FormatDatabaseCommand("replicate", r.DatabaseID) + " -undo -on-node NAME"
		return api.Errorf(api.CodeConflict, "start its other servers and repeat the command, or keep one of them: "+undo,
			"%s is not the primary on %s, so another server may have newer data", r.App, m.self)
	}
	err = m.open(r).ResetPassword(ctx)
	if err != nil {
		return fmt.Errorf("set the password of %s: %w", r.App, err)
	}
	defer m.shareInstance(ctx)
	return m.commitServer(ctx, r, m.self, !m.isHere(r))
}

// admitReaderHere is repeated for each request, and so also repairs the login.
func (m *instances) admitReaderHere(ctx context.Context, _ job, r record) error {
	if !m.isHere(r) {
		return movedError(r)
	}
	err := m.open(r).AdmitReader(ctx)
	if err != nil || r.HasReader {
		return err
	}
	_, err = m.updateRecord(ctx, r, func(current *record) error {
		current.HasReader = true
		return nil
	})
	return err
}

func (m *instances) extendHere(ctx context.Context, j job, r record) error {
	if !m.isHere(r) {
		return movedError(r)
	}
	return m.open(r).AddExtension(ctx, j.Extension)
}

func movedError(r record) error {
	return api.Errorf(api.CodeConflict, "see: meshnode db list", "%s has moved to %s meanwhile", r.App, r.Node)
}

// commitServer records that a server has the data now, unless another operation has moved the database since r was read.
// isArrival means that its instance did not have it before.
func (m *instances) commitServer(ctx context.Context, r record, node string, isArrival bool) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	updated, err := m.updateRecord(ctx, r, func(current *record) error {
		if current.Node != r.Node { // also after a failover, which thaws the source of a move
			return movedError(*current)
		}
		if m.hasServer(*current) && !slices.Contains(m.listServers(*current), node) {
			current.LeftOn = append(slices.DeleteFunc(current.LeftOn, func(left string) bool { return !m.isMember(left) }), current.Node)
		}
		if current.Cluster != m.config.State().ID {
			current.Origin = current.Cluster
		}
		if isArrival {
			current.addArrival(m.now())
		}
		current.Node, current.Cluster = node, m.config.State().ID
		if m.findSetOf(*current).Name == "" {
			current.Replicas = api.ReplicaSet{}
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = m.syncService(ctx, updated)
	if api.CodeOf(err) == api.CodeConflict && m.config.CatchUp(ctx) == nil && m.hasService(updated) { // its new server was faster
		return nil
	}
	return err
}
