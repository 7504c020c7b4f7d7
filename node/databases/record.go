package databases

import (
	"context"
	"slices"
	"time"

	"meshnode/node/cluster/sealed"
	"meshnode/node/databases/archive"
	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// record is the stored JSON of a database. State, Bytes, Stage and Target are never stored, and Replicas only for Redis.
type record struct {
	api.DatabaseResult
	// Cluster is the ID of the cluster in which Node has the data. It is empty until there is any, and foreign after a snapshot's restore.
	Cluster string    `json:"cluster,omitempty"`
	Created time.Time `json:"created"`
	Problem string    `json:"problem,omitempty"` // of the last attempt to back it up
	// LeftOn names the servers that it has left, and whose data has yet to become a former database.
	LeftOn []string `json:"left_on,omitempty"`
	// Arrivals are the last seconds at which an instance has got it, in that order. Origin is the cluster from which it was restored.
	Arrivals  []int64 `json:"arrivals,omitempty"`
	Origin    string  `json:"origin,omitempty"`
	Proof     proof   `json:"trial,omitzero"`
	HasReader bool    `json:"reader,omitempty"` // so each restore admits it again
}

// records reads and changes what the cluster stores about its databases. The other parts build on it.
type records struct {
	surroundings
	opts     Options
	self     string // this server
	restarts restartLog
}

func (m *records) store() sealed.Store { return sealed.Store{Config: m.config, Keys: m.opts.Keys} }

func databaseRecord(store sealed.Store, id spec.DatabaseID) sealed.Record[record] {
	return sealed.New[record](store, id.Secret())
}

func (m *records) replicaSetRecord() sealed.Record[api.ReplicaSet] {
	return sealed.New[api.ReplicaSet](m.store(), spec.ReplicasSecret)
}

func (m *records) bucketRecord() sealed.Record[offSite] {
	return sealed.New[offSite](m.store(), spec.SettingBackupBucket)
}

// updateRecord fails if the database has been deleted since r was read.
func (m *records) updateRecord(ctx context.Context, r record, edit func(*record) error) (record, error) {
	return databaseRecord(m.store(), r.DatabaseID).Update(ctx, func(current *record) error {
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

func (m *records) findRecord(id spec.DatabaseID) (record, error) {
	r, err := databaseRecord(m.store(), id).Load(m.config.State())
	if err == nil && r.Name == "" {
		err = notFoundError(id)
	}
	r.followPrimary(m.findReplicaSet())
	return r, err
}

// fetchRecord is findRecord for decisions that must not rest on an outdated record.
func (m *records) fetchRecord(ctx context.Context, id spec.DatabaseID) (record, error) {
	err := m.config.CatchUp(ctx)
	if err != nil {
		return record{}, err
	}
	return m.findRecord(id)
}

// listRecords skips unreadable records, for which the project's workers refuse to start.
func (m *records) listRecords() []record { return m.listRecordsOf(spec.Engines()...) }

func (m *records) listRecordsOf(engines ...spec.Engine) (records []record) {
	for name := range m.config.State().Secrets {
		id, isRecord := spec.ParseDatabaseID(name)
		if !isRecord || !slices.Contains(engines, id.Engine) {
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

// maxArrivals is far more than a week of moves.
const maxArrivals = 50

// listArrivals is never empty: a database of an earlier version has been where it is since its creation, as far as any archive knows.
func (r record) listArrivals() []int64 {
	if len(r.Arrivals) == 0 {
		return []int64{archive.RoundUp(r.Created)}
	}
	return r.Arrivals
}

func (r record) findLastArrival() int64 { return r.listArrivals()[len(r.listArrivals())-1] }

// addArrival takes a second of its own, so that two instances never claim the same.
func (r *record) addArrival(now time.Time) {
	second := archive.RoundUp(now)
	if r.isIncomplete() {
		r.Arrivals = []int64{second}
		return
	}
	for slices.Contains(r.listArrivals(), second) {
		second++
	}
	r.Arrivals = append(r.listArrivals(), second)
	r.Arrivals = r.Arrivals[max(len(r.Arrivals)-maxArrivals, 0):]
}

func (r record) isIncomplete() bool { return r.Cluster == "" }

func (m *records) isMember(node string) bool {
	return slices.Contains(m.servers.listNames(), node)
}

// hasServer reports whether a server of this cluster, up or down, has the data.
func (m *records) hasServer(r record) bool {
	return r.Cluster == m.config.State().ID && slices.ContainsFunc(m.listServers(r), m.isMember)
}

func (m *records) isHere(r record) bool { return m.hasServer(r) && r.Node == m.self }

// findReplicaSet returns the zero value if this cluster has none.
func (m *records) findReplicaSet() api.ReplicaSet {
	set, _ := m.replicaSetRecord().Load(m.config.State()) // the databases' records fail in the same way
	if set.Cluster != m.config.State().ID {
		return api.ReplicaSet{}
	}
	return set
}

// findPrimary returns the server that takes the writes for an engine's instance on node.
func findPrimary(set api.ReplicaSet, e spec.Engine, node string) string {
	if e == spec.Postgres && set.Has(node) {
		return set.Primary
	}
	return node
}

func (r *record) followPrimary(set api.ReplicaSet) {
	r.Node = findPrimary(set, r.Engine, r.Node)
	for i := range r.Former {
		r.Former[i].Node = findPrimary(set, r.Engine, r.Former[i].Node)
	}
	for i := range r.LeftOn {
		r.LeftOn[i] = findPrimary(set, r.Engine, r.LeftOn[i])
	}
}

// findSetOf returns the zero value if the database has no replicas in this cluster.
func (m *records) findSetOf(r record) api.ReplicaSet {
	set := r.Replicas
	if r.Engine == spec.Postgres {
		set = m.findReplicaSet()
	}
	if set.Cluster != m.config.State().ID || !set.Has(r.Node) {
		return api.ReplicaSet{}
	}
	return set
}

// listServers returns all servers that have the database.
func (m *records) listServers(r record) []string {
	set := m.findSetOf(r)
	if set.Name == "" {
		return []string{r.Node}
	}
	return set.ListNodes()
}

func (m *records) open(r record) engine.Database {
	if r.Engine == spec.Redis {
		r.Replicas = m.findSetOf(r)
	}
	if !r.Replicas.Has(m.self) { // as for a restore after the loss of all members
		r.Replicas = api.ReplicaSet{}
	}
	return m.engines.Open(r.DatabaseResult)
}

// canReach reports whether a server is in the cluster, and up.
func (m *records) canReach(node string) bool { return m.isMember(node) && m.servers.isUp(node) }
