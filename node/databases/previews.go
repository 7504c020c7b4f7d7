package databases

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

// previewRedisScript runs a preview's Redis as an app, so that it needs no unit and no root. No command line shows the password. Its
// files are in a cache folder, which does not count as the data of the preview's apps.
const previewRedisScript = `mkdir -p "$HOME/.cache/redis" && cd "$HOME/.cache/redis" && umask 077 && cat >redis.conf <<EOF &&
bind 127.0.0.1
port $PORT
requirepass $REDISCLI_AUTH
appendonly yes
save ""
maxmemory 64mb
maxmemory-policy noeviction
EOF
exec ` + spec.RedisProgram + ` "$PWD/redis.conf"`

const previewStage = "preview"

// isPreviewRedis reports whether the database's service runs the instance itself.
func (r record) isPreviewRedis() bool { return r.Preview != "" && r.Engine == spec.Redis }

// asPreviewService makes a database's service run as the preview's user, and end with it.
func (r record) asPreviewService(app spec.App) spec.App {
	app = app.WithStage(previewStage)
	app.PreviewID = r.Preview
	if r.Engine == spec.Redis {
		app.Command = []string{"/bin/sh", "-c", previewRedisScript}
		app.Service.Connect = ""
		app.Order = spec.OrderStopFirst
		app.Timeouts.Drain = sentinelDrainSeconds
	}
	return app
}

// listBackedUp leaves out the databases of previews, which have no backups and no archive.
func (m *records) listBackedUp() []record {
	return slices.DeleteFunc(m.listRecords(), func(r record) bool { return r.Preview != "" })
}

// CreateForPreview gives a preview an empty database of each kind that its production has and it lacks.
func (m *Manager) CreateForPreview(ctx context.Context, p spec.Preview) error {
	for _, e := range m.records.config.State().ListEngines(p.Of) {
		production, err := m.records.findRecord(spec.DatabaseID{Project: p.Of, Engine: e})
		if err != nil {
			return err
		}
		if production.isIncomplete() {
			continue
		}
		err = m.instances.createForPreview(ctx, p, production)
		if err != nil {
			return fmt.Errorf("create the %s of %s: %w", e, p.Project, err)
		}
	}
	return nil
}

// createForPreview chooses the server of production's database, because that one has the engine. It replaces a database that is lost.
func (m *instances) createForPreview(ctx context.Context, p spec.Preview, production record) error {
	id := spec.DatabaseID{Project: p.Project, Engine: production.Engine}
	r, err := databaseRecord(m.store(), id).Update(ctx, func(r *record) (err error) {
		r.followPrimary(m.findReplicaSet())
		if r.Name == "" {
			*r, err = newRecord(id, m.listRecords(), m.config.State(), m.now())
			r.Preview = p.ID
		}
		if r.Preview != p.ID {
			return errors.Join(err, errors.New("that of an earlier preview is still being removed"))
		}
		if !m.hasServer(*r) {
			r.Cluster = ""
			r.Node = production.Node
		}
		return err
	})
	if err != nil {
		return err
	}
	if !r.isIncomplete() {
		return nil
	}
	j := newJob(id, io.Discard)
	j.Of = p.Of
	return m.runAt(ctx, r.Node, peerCreateForPreview, j)
}

func (m *instances) createForPreviewHere(ctx context.Context, j job, r record) error {
	if r.Node != m.self {
		return movedError(r)
	}
	if r.Engine == spec.Redis {
		return m.startPreviewRedis(ctx, r)
	}
	production, err := m.findRecord(spec.DatabaseID{Project: j.Of, Engine: r.Engine})
	if err != nil {
		return err
	}
	extensions, err := m.open(production).ListExtensions(ctx)
	if err != nil {
		return err
	}
	err = m.open(r).Create(ctx)
	if err != nil {
		return err
	}
	for _, name := range extensions {
		err = m.open(r).AddExtension(ctx, name)
		if err != nil {
			return err
		}
	}
	defer m.shareInstance(ctx)
	return m.commitServer(ctx, r, m.self, true)
}

// startPreviewRedis returns once the instance answers, because a build or a migration may use it at once.
func (m *instances) startPreviewRedis(ctx context.Context, r record) error {
	const pollInterval, startTimeout = 50 * time.Millisecond, 20 * time.Second
	err := m.commitServer(ctx, r, m.self, true)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for tick.Sleep(ctx, pollInterval) {
		if m.open(r).Create(ctx) == nil {
			return nil
		}
	}
	return api.Errorf(api.CodeFailed, "see: meshnode status", "%s does not start on %s", r.App, m.self)
}

// DeleteOfEndedPreviews deletes the databases of each preview for whose ID hasEnded returns true.
func (m *Manager) DeleteOfEndedPreviews(ctx context.Context, hasEnded func(id string) bool) error {
	var problems []error
	for _, r := range m.records.listRecords() {
		if r.Preview == "" || !hasEnded(r.Preview) {
			continue
		}
		err := m.instances.delete(ctx, newJob(r.DatabaseID, io.Discard), r)
		if api.CodeOf(err) != api.CodeNotFound { // the leader was faster
			problems = append(problems, err)
		}
	}
	return errors.Join(problems...)
}

// limitPreview leaves half of an instance's connections to the databases that are not of previews.
func limitPreview(limit, usable int, all []share) int {
	const most = 50
	previews := 0
	for _, s := range all {
		if s.Preview != "" {
			previews++
		}
	}
	return max(min(limit, most, usable/2/previews), 1)
}

// prepareOfPreview lets an operator load data into a preview's database, which stays where it is.
func (m *instances) prepareOfPreview(ctx context.Context, j job) (api.DatabaseResult, error) {
	r, err := m.fetchRecord(ctx, j.DatabaseID)
	if err != nil {
		return api.DatabaseResult{}, api.Errorf(api.CodeConflict, "create it for production, and deploy the preview again",
			"%s is a preview, which has the kinds of databases that production has", j.Project)
	}
	d := m.describe(ctx, r)
	isMove := j.Node != "" && j.Node != r.Node
	if isMove || d.State != api.DatabaseUp {
		return api.DatabaseResult{}, api.Errorf(api.CodeConflict, "delete the preview, and deploy it again",
			"%s belongs to a preview, so it cannot be moved or repaired", r.App)
	}
	return api.DatabaseResult{Database: d, Password: r.Password, Target: r.Node}, nil
}

// hasFolder is true for a preview's Redis, whose service makes its folder.
func (m *records) hasFolder(r record) bool {
	return r.isPreviewRedis() || m.engines.HasFolder(r.Database)
}

// findStage returns "" for a database of production.
func (m *records) findStage(r record) string {
	if r.Preview != "" {
		return previewStage
	}
	return m.config.State().Sources[r.Project].Stage
}
