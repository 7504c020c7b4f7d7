package databases

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/node/api"
	"meshnode/node/cluster/join"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// record is the stored JSON of a database. State, Bytes and Target are never stored.
type record struct {
	api.DatabaseResult
	// Cluster is the ID of the cluster in which Node has the data. It is empty until there is any, and foreign after a snapshot's restore.
	Cluster string    `json:"cluster,omitempty"`
	Created time.Time `json:"created"`
	Problem string    `json:"problem,omitempty"` // of the last attempt to back it up
}

// load returns the zero value if there is no such secret.
func load[T any](state *spec.Cluster, keys *join.Keyring, name string) (value T, err error) {
	if state.Secrets[name].Text == "" || keys == nil {
		return value, nil
	}
	text, err := keys.OpenShared(name, state.Secrets[name].Text)
	if err == nil {
		err = json.Unmarshal([]byte(text), &value)
	}
	if err != nil {
		return value, fmt.Errorf("read the record %s: %w", name, err)
	}
	return value, nil
}

// update edits a secret, and tries again if another server was faster. The zero value stands for none.
func update[T any](ctx context.Context, m *Manager, name string, edit func(*T) error) (value T, err error) {
	for range 10 {
		err = m.cluster.CatchUp(ctx)
		state := m.cluster.State()
		if err == nil {
			value, err = load[T](state, m.opts.Keys, name)
		}
		if err == nil {
			err = edit(&value)
		}
		if err != nil {
			return value, err
		}
		err = m.saveSecret(ctx, fsm.Secret{Name: name, PrevModified: state.Secrets[name].Modified, Time: time.Now().Unix()}, value)
		if api.CodeOf(err) != api.CodeConflict {
			break
		}
	}
	return value, err
}

func (m *Manager) saveSecret(ctx context.Context, secret fsm.Secret, value any) error {
	text, err := json.Marshal(value)
	isGone := reflect.ValueOf(value).IsZero()
	if err != nil || isGone && secret.PrevModified == 0 {
		return err
	}
	if !isGone {
		secret.Text = m.opts.Keys.SealShared(secret.Name, string(text))
	}
	_, err = m.cluster.Propose(ctx, fsm.Command{Secret: &secret})
	return err
}

// updateRecord fails if the database has been deleted since r was read.
func (m *Manager) updateRecord(ctx context.Context, r record, edit func(*record) error) (record, error) {
	return update(ctx, m, r.Secret(), func(current *record) error {
		if current.Name != r.Name {
			return notFoundError(r.DatabaseID)
		}
		current.followPrimary(m.findReplicaSet())
		return edit(current)
	})
}

func notFoundError(id spec.DatabaseID) error {
	return api.Errorf(api.CodeNotFound, "see: meshnode db list", "the project %s has no %s database", id.Project, id.Engine)
}

func (m *Manager) findRecord(id spec.DatabaseID) (record, error) {
	r, err := load[record](m.cluster.State(), m.opts.Keys, id.Secret())
	if err == nil && r.Name == "" {
		err = notFoundError(id)
	}
	r.followPrimary(m.findReplicaSet())
	return r, err
}

// fetchRecord is findRecord for decisions that must not rest on an outdated record.
func (m *Manager) fetchRecord(ctx context.Context, id spec.DatabaseID) (record, error) {
	err := m.cluster.CatchUp(ctx)
	if err != nil {
		return record{}, err
	}
	return m.findRecord(id)
}

// listRecords skips unreadable records, for which the project's workers refuse to start.
func (m *Manager) listRecords() (records []record) {
	for name := range m.cluster.State().Secrets {
		id, isRecord := spec.ParseDatabaseID(name)
		if !isRecord {
			continue
		}
		r, err := m.findRecord(id)
		if err == nil {
			records = append(records, r)
		}
	}
	slices.SortFunc(records, func(a, b record) int { return a.Created.Compare(b.Created) })
	return records
}

func (r record) isIncomplete() bool { return r.Cluster == "" }

func (m *Manager) isMember(node string) bool {
	return slices.Contains(m.cluster.PermanentNames(), node)
}

// hasServer reports whether a server of this cluster, up or down, has the data.
func (m *Manager) hasServer(r record) bool {
	return r.Cluster == m.cluster.State().ID && slices.ContainsFunc(m.listServers(r), m.isMember)
}

func (m *Manager) isHere(r record) bool { return m.hasServer(r) && r.Node == m.cluster.Node }

// ListSecrets returns an app's secret variables as NAME=value, with the URLs of its project's databases unless it has its own.
func ListSecrets(state *spec.Cluster, keys *join.Keyring, app spec.App) ([]string, error) {
	variables, err := keys.Secrets(app)
	if err != nil {
		return nil, err
	}
	for _, e := range state.ListEngines(app.ProjectName()) {
		r, err := load[record](state, keys, spec.DatabaseID{Project: app.ProjectName(), Engine: e}.Secret())
		if err != nil {
			return nil, err
		}
		if !r.isIncomplete() && !app.SetsVariable(e.Variable()) {
			variables = append(variables, r.listVariables(app)...)
		}
	}
	return variables, nil
}

// listVariables also fills in references like ${DATABASE_PORT}, for apps that want other names.
func (r record) listVariables(app spec.App) (variables []string) {
	user, name := r.Name, r.Name
	if r.Engine == spec.Redis {
		user, name = "default", "0"
	}
	of := spec.ReferencePrefix(r.Engine.Variable())
	parts := strings.NewReplacer(of+"URL}", r.URL(), of+"HOST}", "127.0.0.1", of+"PORT}", strconv.Itoa(r.Port), of+"USER}", user,
		of+"PASSWORD}", r.Password, of+"NAME}", name)
	if app.Env[r.Engine.Variable()] == "" {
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
func (r record) newService(servers []string) spec.App {
	app := spec.App{Name: r.App, Command: []string{spec.Self, spec.Placeholder}, Dir: "/", Workers: 1, Mode: spec.ModePort,
		Listen: []string{fmt.Sprint("127.0.0.1:", r.Port)}, Env: map[string]string{}}
	app.Service = spec.Service{Connect: fmt.Sprint("127.0.0.1:", r.InstancePort()), Serves: string(r.Engine) + "-primary"}
	app.Placement.Nodes = servers
	app.Process.SecretEnv = map[string]string{"REDISCLI_AUTH": r.Password}
	if r.Engine == spec.Postgres {
		app.Env = map[string]string{"PGHOST": "127.0.0.1", "PGPORT": strconv.Itoa(r.InstancePort()), "PGUSER": r.Name, "PGDATABASE": r.Name}
		app.Process.SecretEnv = map[string]string{"PGPASSWORD": r.Password}
	}
	app.Env[spec.DatabaseMark], app.Env[spec.DatabaseUnit] = r.Secret(), r.Unit()
	return app
}

func (m *Manager) hasService(r record) bool {
	app := m.cluster.State().Apps.Get(r.App)
	return app.Env[spec.DatabaseMark] == r.Secret() && slices.Equal(app.Placement.Nodes, m.listServers(r))
}

// syncService makes the service follow a current record.
func (m *Manager) syncService(ctx context.Context, r record) error {
	old, exists := m.cluster.State().Apps.Lookup(r.App)
	if m.hasService(r) {
		return nil
	}
	if exists && old.Env[spec.DatabaseMark] != r.Secret() {
		return api.Errorf(api.CodeConflict, "give that app another name", "the database needs the name of the app %s", r.App)
	}
	servers := m.listServers(r)
	// The nodes remember an app's newest timeline, and would refuse another instance with an earlier one.
	if exists && r.Engine == spec.Postgres && (len(servers) == 1 || !slices.Contains(old.Placement.Nodes, r.Node)) {
		_, _ = m.cluster.Propose(ctx, fsm.Command{Delete: &fsm.Delete{Name: r.App, PrevModified: old.Modified}}) // or the next step fails
		old = spec.App{}
	}
	app, err := m.opts.Keys.SealSecrets(r.newService(servers), old)
	if err == nil {
		_, err = m.cluster.Propose(ctx, fsm.Command{Put: &fsm.Put{App: app, PrevModified: old.Modified, Time: time.Now().Unix()}})
	}
	return err
}
