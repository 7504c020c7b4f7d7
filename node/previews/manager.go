package previews

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"meshnode/node/cluster/join"
	"meshnode/node/cluster/sealed"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// These leave most of the cluster's databases and open deployments to the other projects.
const (
	maxPreviews           = 50
	maxPreviewsPerProject = 30
)

const checkInterval = 10 * time.Second

// attempts limits the repeats of a change that another one has overtaken.
const attempts = 10

const eventKind = "deploy"

// Databases are those of previews.
type Databases interface {
	// CreateForPreview gives a preview an empty database of each kind that its production has and it lacks.
	CreateForPreview(ctx context.Context, p spec.Preview) error
	// DeleteOfEndedPreviews deletes the databases of each preview for whose ID hasEnded returns true.
	DeleteOfEndedPreviews(ctx context.Context, hasEnded func(id string) bool) error
}

// Options configures New.
type Options struct {
	Cluster   sealed.Config
	Keys      *join.Keyring
	Databases Databases
	// MatchProduction returns the names of those variables whose values open something of production.
	MatchProduction func(ctx context.Context, of string, variables map[string]string) ([]string, error)
	// MeasureDisk returns the free bytes of the data folder's disk, and whether those are few.
	MeasureDisk func() (free uint64, isLow bool)
	Record      func(api.Event)
	Logger      hclog.Logger
	Metrics     *metrics.Metrics
}

// Manager creates and deletes previews.
type Manager struct {
	records
	opts     Options
	changing *semaphore.Weighted // held while this server creates or removes the parts of a preview
}

// New returns an idle Manager.
func New(opts Options) *Manager {
	return &Manager{records: records{config: opts.Cluster, keys: opts.Keys}, opts: opts, changing: semaphore.NewWeighted(1)}
}

// Routes returns the API routes for operators.
func (m *Manager) Routes() []api.Route {
	return []api.Route{
		api.OpPreviews.Handle(m.handleList),
		api.OpOpenPreview.Handle(m.handleOpen),
		api.OpDeletePreview.Handle(m.handleDelete),
		api.OpPreviewSettings.Handle(m.handleSettings),
	}
}

func (m *Manager) handleList(ctx context.Context, _ api.Request, _ api.None) ([]api.Preview, error) {
	state := m.config.State()
	all, err := m.list(state)
	if err != nil {
		return nil, err
	}
	caller := api.CallerOf(ctx)
	var out []api.Preview
	for _, r := range all {
		if checkCaller(ctx, r.Of) != nil {
			continue
		}
		if caller.Role == api.RoleViewer && r.Password != "" {
			r.Password = spec.Masked
		}
		preview, err := m.describe(state, r)
		if err != nil {
			return nil, err
		}
		out = append(out, preview)
	}
	return out, nil
}

func (m *Manager) describe(state *spec.Cluster, r record) (api.Preview, error) {
	given, err := m.findSettings(state, r.Of)
	out := api.Preview{Preview: r.Preview, Deployed: r.Deployed, Expires: r.Expires, URLs: []string{}, Secrets: given.listNames(),
		Shared: given.Shared}
	for _, app := range state.AppsOf(r.Project) {
		if app.Stopped {
			continue
		}
		urls := state.URLs(app)
		out.URLs = append(out.URLs, urls...)
		i := slices.IndexFunc(urls, func(url string) bool { return !strings.Contains(url, "*") })
		if out.URL == "" && i >= 0 && len(app.Web.Paths) == 0 {
			out.URL = urls[i]
		}
	}
	out.URL = cmp.Or(out.URL, cmp.Or(out.URLs...))
	return out, err
}

// checkCaller keeps a limited certificate within its project.
func checkCaller(ctx context.Context, of string) error {
	caller := api.CallerOf(ctx)
	if caller.Project != "" && caller.Project != of {
		return caller.Refuse("change another project")
	}
	return nil
}

func (m *Manager) checkCluster() error {
	if m.keys == nil {
		return api.Errorf(api.CodeInvalid, "start the servers with a cluster key", "this node runs with -insecure, so it has no previews")
	}
	return nil
}

func checkProduction(state *spec.Cluster, of string) error {
	apps := state.AppsOf(of)
	if len(apps) == 0 {
		return api.Errorf(api.CodeNotFound, "deploy it first, or name another with -project", "there is no project %q", of)
	}
	if apps[0].IsStaged() {
		return api.Errorf(api.CodeInvalid, "name its production with -project", "%s is a stage, which has no previews", of)
	}
	return nil
}

func (m *Manager) handleOpen(ctx context.Context, _ api.Request, in api.PreviewRequest) (api.Preview, error) {
	err := appfile.ValidateStage(in.Name)
	if err != nil {
		return api.Preview{}, api.Errorf(api.CodeInvalid, "", "%v", err)
	}
	err = checkCaller(ctx, in.Of)
	if err != nil {
		return api.Preview{}, err
	}
	err = m.checkCluster()
	if err != nil {
		return api.Preview{}, err
	}
	err = m.changing.Acquire(ctx, 1)
	if err != nil {
		return api.Preview{}, api.Errorf(api.CodeUnavailable, "deploy again", "this server is busy with other previews")
	}
	defer m.changing.Release(1)
	r, err := m.open(ctx, in)
	if err != nil {
		return api.Preview{}, err
	}
	return m.describe(m.config.State(), r)
}

// open creates or renews a preview. The record comes first, because what has no record is removed.
func (m *Manager) open(ctx context.Context, in api.PreviewRequest) (record, error) {
	err := m.config.CatchUp(ctx)
	if err != nil {
		return record{}, err
	}
	now := time.Now().UTC().Truncate(time.Second)
	if in.DryRun {
		return m.plan(m.config.State(), in, now)
	}
	_ = m.removeEnded(ctx) // checkName reports what is in the way of this one
	var r record
	for range attempts { // another server may be opening one too
		r, err = m.commit(ctx, in, now)
		if !errors.Is(err, sealed.ErrChanged) {
			break
		}
	}
	if err != nil {
		return record{}, err
	}
	return r, m.opts.Databases.CreateForPreview(ctx, r.Preview)
}

func (m *Manager) commit(ctx context.Context, in api.PreviewRequest, now time.Time) (record, error) {
	state := m.config.State()
	r, err := m.plan(state, in, now)
	if err != nil {
		return record{}, err
	}
	r.IsRenewed = state.HasPreview(r.Project)
	if !r.IsRenewed && api.CallerOf(ctx).Project != "" {
		r.Orders = len(listUncoveredHosts(state, in.Of))
		err = m.reserveOrders(ctx, state, in.Of, now)
		if err != nil {
			return record{}, err
		}
	}
	return r, m.previewRecord(r.Project).Save(ctx, state, r)
}

// plan returns the record with which a deploy begins.
func (m *Manager) plan(state *spec.Cluster, in api.PreviewRequest, now time.Time) (record, error) {
	err := checkProduction(state, in.Of)
	if err != nil {
		return record{}, err
	}
	given, err := m.findSettings(state, in.Of)
	if err != nil {
		return record{}, err
	}
	project := appfile.StagedName(in.Of, in.Name)
	r, err := m.find(state, project)
	if err != nil {
		return record{}, err
	}
	if r.Of != in.Of || r.Name != in.Name {
		r = record{Preview: spec.Preview{Name: in.Name, Of: in.Of, Project: project, ID: newID()}, Index: state.Index, Created: now}
		err = m.checkNew(state, r.Preview)
	}
	if err != nil {
		return record{}, err
	}
	if given.IsPublic {
		r.Password = ""
	} else if r.Password == "" {
		r.Password = rand.Text()
	}
	r.Deployed = now
	r.Expires = now.Add(given.keep())
	return r, nil
}

func newID() string {
	var id [6]byte
	_, _ = rand.Read(id[:]) // it never fails
	return spec.PreviewIDPrefix + hex.EncodeToString(id[:])
}

func (m *Manager) checkNew(state *spec.Cluster, p spec.Preview) error {
	err := checkName(state, p)
	if err != nil {
		return err
	}
	all, err := m.list(state)
	if err != nil {
		return err
	}
	own := slices.DeleteFunc(slices.Clone(all), func(r record) bool { return r.Of != p.Of })
	if len(all) >= maxPreviews || len(own) >= maxPreviewsPerProject {
		m.opts.Metrics.IncrCounter(metricRefused, 1)
		return api.Errorf(api.CodeConflict, "delete one; see: meshnode preview list", "a project has at most %d previews, and a cluster %d",
			maxPreviewsPerProject, maxPreviews)
	}
	return nil
}

// checkName refuses the name of anything else, also of a deleted project, because a preview's end takes all of that name with it.
func checkName(state *spec.Cluster, p spec.Preview) error {
	err := spec.ValidateProject(p.Project)
	if err != nil {
		return api.Errorf(api.CodeInvalid, "choose a shorter name", "%v", err)
	}
	_, isRecorded := state.Sources[p.Project]
	_, isDeploying := state.DeployingProject(p.Project)
	uses := []bool{
		isRecorded,
		isDeploying,
		state.HasPreview(p.Project),
		state.Apps.Has(p.Project),
		len(state.AppsOf(p.Project)) > 0,
		len(state.ListEngines(p.Project)) > 0,
	}
	if slices.Contains(uses, true) {
		return api.Errorf(api.CodeConflict, "give the preview another name",
			"the name %s belongs to another project, stage or app, or to a preview that is still being removed", p.Project)
	}
	return nil
}
