package databases

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"meshnode/node/cluster/join"
	"meshnode/node/cluster/sealed"
	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// ListSecrets returns an app's secret variables as NAME=value, with the URLs of its project's databases unless it has its own.
func ListSecrets(state *spec.Cluster, keys *join.Keyring, app spec.App) ([]string, error) {
	variables, err := keys.Secrets(app)
	if err != nil {
		return nil, err
	}
	for _, e := range state.ListEngines(app.ProjectName()) {
		id := spec.DatabaseID{Project: app.ProjectName(), Engine: e}
		r, err := databaseRecord(sealed.Store{Keys: keys}, id).Load(state)
		if err != nil {
			return nil, err
		}
		if !r.isIncomplete() && !app.SetsVariable(e.Variable()) {
			variables = append(variables, r.listVariables(app)...)
		}
	}
	return variables, nil
}

// ListUnused returns the engines of a project's databases that wait beside the URL in an env file.
func ListUnused(state *spec.Cluster, keys *join.Keyring, project string) []spec.Engine {
	return slices.DeleteFunc(state.ListEngines(project), func(e spec.Engine) bool {
		id := spec.DatabaseID{Project: project, Engine: e}
		r, _ := databaseRecord(sealed.Store{Keys: keys}, id).Load(state) // status reports an unreadable record
		return r.OwnURLFile == ""
	})
}

// listVariables also fills in references like ${DATABASE_PORT}, for apps that want other names.
func (r record) listVariables(app spec.App) (variables []string) {
	user, name := r.User(), r.Name
	if r.Engine == spec.Redis {
		name = "0"
	}
	of := spec.ReferencePrefix(r.Engine.Variable())
	parts := strings.NewReplacer(of+"URL}", r.URL(), of+"HOST}", "127.0.0.1", of+"PORT}", strconv.Itoa(r.Port), of+"USER}", user,
		of+"PASSWORD}", r.Password, of+"NAME}", name)
	if app.Env[r.Engine.Variable()] == "" && r.OwnURLFile == "" {
		variables = []string{r.Engine.Variable() + "=" + r.URL()}
	}
	for _, key := range slices.Sorted(maps.Keys(app.Env)) {
		if strings.Contains(app.Env[key], of) {
			variables = append(variables, key+"="+parts.Replace(app.Env[key]))
		}
	}
	return variables
}

// newService returns the app that offers the database on every server. Its variables serve its check, and "db shell".
func (r record) newService(servers []string, check string) spec.App {
	app := spec.App{Name: r.App, Command: []string{spec.Self, spec.Placeholder}, Dir: "/", Workers: 1, Mode: spec.ModePort,
		Listen: []string{fmt.Sprint("127.0.0.1:", r.Port)}, Env: map[string]string{}}
	app.Service = spec.Service{Connect: fmt.Sprint("127.0.0.1:", r.InstancePort()), Serves: check}
	app.Placement.Nodes = servers
	app.Process.SecretEnv = map[string]string{"REDISCLI_AUTH": r.Password}
	if r.Engine == spec.Postgres {
		app.Env = map[string]string{"PGHOST": "127.0.0.1", "PGPORT": strconv.Itoa(r.InstancePort()), "PGUSER": r.Name, "PGDATABASE": r.Name}
		app.Process.SecretEnv = map[string]string{"PGPASSWORD": r.Password}
	}
	app.Env[spec.DatabaseMark], app.Env[spec.DatabaseUnit] = r.Secret(), r.Unit()
	if r.Preview != "" {
		return r.asPreviewService(app)
	}
	return app
}

// formatCheck returns the service's "serves".
func (m *records) formatCheck(r record) string {
	if !m.hasSentinels(r) {
		return string(r.Engine) + "-primary"
	}
	words := []string{"redis-sentinel", r.Replicas.Name}
	for _, member := range r.Replicas.Members {
		words = append(words, member.Addr(r.SentinelPort()))
	}
	return strings.Join(words, " ")
}

func (m *records) hasSentinels(r record) bool {
	return r.Engine == spec.Redis && len(m.listServers(r)) > 1
}

// sentinelDrainSeconds is short, because clients of Redis never leave, and the check of a former set would pause them.
const sentinelDrainSeconds = 1

// buildService returns newService with what its check needs, sealed.
func (m *records) buildService(r record, old spec.App) (spec.App, error) {
	app := r.newService(m.listServers(r), m.formatCheck(r))
	if m.hasSentinels(r) {
		identity, root, err := replicas.IssueCertificate(r.Replicas.Authority)
		if err != nil {
			return spec.App{}, err
		}
		app.Process.SecretEnv[spec.SentinelIdentity], app.Process.SecretEnv[spec.SentinelRoot] = identity, root
		app.Timeouts.Drain = sentinelDrainSeconds
	}
	return m.opts.Keys.SealSecrets(app, old)
}

func (m *records) hasService(r record) bool {
	app := m.config.State().Apps.Get(r.App)
	return app.Env[spec.DatabaseMark] == r.Secret() && slices.Equal(app.Placement.Nodes, m.listServers(r)) &&
		app.Service.Serves == m.formatCheck(r)
}

// syncService makes the service follow a current record.
func (m *records) syncService(ctx context.Context, r record) error {
	old, exists := m.config.State().Apps.Lookup(r.App)
	if m.hasService(r) {
		return nil
	}
	if exists && old.Env[spec.DatabaseMark] != r.Secret() {
		return api.Errorf(api.CodeConflict, "give that app another name", "the database needs the name of the app %s", r.App)
	}
	// The nodes remember an app's primary and its timeline, and would take another instance for its rival.
	hasNewTimeline := r.Engine == spec.Postgres && len(m.listServers(r)) == 1
	if exists && (hasNewTimeline || !slices.Contains(old.Placement.Nodes, r.Node)) {
		_, _ = m.config.Propose(ctx, fsm.Command{Delete: &fsm.Delete{Name: r.App, PrevModified: old.Modified}}) // or the next step fails
		old = spec.App{}
	}
	app, err := m.buildService(r, old)
	if err == nil {
		_, err = m.config.Propose(ctx, fsm.Command{Put: &fsm.Put{App: app, PrevModified: old.Modified, Time: m.now().Unix()}})
	}
	return err
}
