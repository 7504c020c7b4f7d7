package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Replicator runs "db replicate" for one instance. See node/databases/DESIGN.md.
type Replicator struct {
	Cluster *Cluster
	// Instance is a Redis, or has only PostgreSQL's engine and the server on which a new set begins.
	Instance api.Database
	// Run runs an action of api.OpDatabase.
	Run                 func(action api.DatabaseAction, r api.DatabaseRequest) (api.DatabaseResult, error)
	Databases           []api.Database
	Named               []string // the servers that the operator has chosen
	OpenFirewall, Force bool

	set     api.ReplicaSet
	redis   api.DatabaseResult // Instance with its password
	status  api.Status
	client  *api.Client
	servers map[string]*server // those with a login, by node
	facts   map[string]dbsetup.ReplicaFacts
}

func (r *Replicator) isRedis() bool { return r.Instance.Engine == spec.Redis }

func (r *Replicator) name() string { return cmp.Or(r.Instance.App, "PostgreSQL") }

func (r *Replicator) findState(status api.Status) *api.Replication {
	return status.FindReplication(r.Instance.ReplicationName())
}

// fetchSet also renews r.redis.
func (r *Replicator) fetchSet() (set api.ReplicaSet, err error) {
	if r.isRedis() {
		r.redis, err = r.Run(api.RedisReplicasGet, api.DatabaseRequest{DatabaseID: r.Instance.DatabaseID})
		return r.redis.Replicas, err
	}
	stored, err := r.Run(api.ReplicasGet, api.DatabaseRequest{})
	return stored.Replicas, err
}

func (r *Replicator) load(ctx context.Context) error {
	set, err := r.fetchSet()
	members, loginErr := r.Cluster.requireMembers()
	if cmp.Or(err, loginErr) != nil {
		return cmp.Or(err, loginErr)
	}
	err = members[0].refreshStatus(ctx) // another instance may have taken minutes
	if err != nil {
		return err
	}
	r.set, r.status, r.client = set, members[0].Status, members[0].newClient()
	r.servers, r.facts = make(map[string]*server), make(map[string]dbsetup.ReplicaFacts)
	for _, s := range members {
		r.servers[s.Status.Node] = s
	}
	return r.inspect(slices.Collect(maps.Keys(r.servers))...)
}

func (r *Replicator) save() error {
	action := api.ReplicasSet
	if r.isRedis() {
		action = api.RedisReplicasSet
	}
	stored, err := r.Run(action, api.DatabaseRequest{DatabaseID: r.Instance.DatabaseID, Replicas: r.set})
	r.set = stored.Replicas
	return err
}

// forNodes skips the nodes without a login.
func (r *Replicator) forNodes(nodes []string, do func(node string, s *server) error) error {
	var servers []*server
	for _, node := range nodes {
		if r.servers[node] != nil {
			servers = append(servers, r.servers[node])
		}
	}
	return forEach(servers, func(s *server) error { return do(s.Status.Node, s) })
}

func (r *Replicator) inspect(nodes ...string) error {
	var mu sync.Mutex
	return r.forNodes(nodes, func(node string, s *server) error {
		facts, err := callAgent(s, setup.InspectReplica, dbsetup.Replica{Database: r.redis})
		mu.Lock()
		defer mu.Unlock()
		r.facts[node] = facts
		return err
	})
}

func (r *Replicator) newRequest(node string) dbsetup.Replica {
	return dbsetup.Replica{Set: r.set, Node: node, Version: r.facts[node].Versions["PostgreSQL"], Database: r.redis}
}

// newStep returns a function for runInOrder, which runs a step on several nodes at once.
func (r *Replicator) newStep(step setup.ReplicaStep, nodes ...string) func() error {
	return func() error {
		return r.forNodes(nodes, func(node string, s *server) error {
			return runOnAgent(s, step, r.newRequest(node))
		})
	}
}

func runInOrder(steps ...func() error) error {
	for _, step := range steps {
		err := step()
		if err != nil {
			return err
		}
	}
	return nil
}

func listExcept(nodes []string, unwanted ...string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return slices.Contains(unwanted, node) })
}

// Replicate creates, completes or repairs the replica set, and returns its state once it survives the loss of any server.
func (r *Replicator) Replicate(ctx context.Context) (*api.Replication, error) {
	err := r.load(ctx)
	if err != nil {
		return nil, err
	}
	r.set.Primary = cmp.Or(r.set.Primary, r.redis.Node, r.Instance.Node)
	nodes, err := r.chooseNodes()
	if err != nil {
		return nil, err
	}
	if r.isRedis() {
		err = r.replicateRedis(ctx, nodes)
	} else {
		err = r.replicatePostgres(ctx, nodes)
	}
	if err != nil {
		return nil, err
	}
	var state *api.Replication
	err = awaitStatus(ctx, r.client, func(status api.Status) error {
		state = cmp.Or(r.findState(status), &api.Replication{})
		if !state.Survives {
			return fmt.Errorf("the replicas of %s are set up, but %s; see: meshnode status", r.name(), state.DescribeProblems(""))
		}
		return nil
	})
	return state, err
}

func (r *Replicator) chooseNodes() ([]string, error) {
	usable := slices.DeleteFunc(slices.Clone(r.status.Members), func(m api.MemberStatus) bool {
		return m.Temporary || m.Status != "alive" || r.servers[m.Node] == nil
	})
	for _, node := range r.set.ListNodes() {
		if r.servers[node] == nil && FindMember(r.status, node).Status == "alive" {
			return nil, fmt.Errorf("the context has no working login for %s; give one: meshnode server add LOGIN", node)
		}
	}
	return chooseReplicaNodes(r.set, r.findState(r.status), usable, r.Named)
}

func (r *Replicator) replicatePostgres(ctx context.Context, nodes []string) error {
	if len(r.set.Members) == 1 {
		return errors.New("an earlier command was interrupted; finish it first: meshnode db replicate postgres -undo")
	}
	members, fresh, err := r.planMembers(nodes)
	if err == nil && len(fresh) > 0 {
		err = r.addMembers(ctx, members, fresh)
	}
	if err != nil {
		return err
	}
	return r.runPlan(ctx, planStart(r.set, r.listFormerMembers()))
}

// addMembers changes nothing about the running database.
func (r *Replicator) addMembers(ctx context.Context, members []api.ReplicaMember, fresh []string) error {
	present := r.set
	r.set.Members = members
	for _, node := range listExcept(present.ListNodes(), r.set.ListNodes()...) {
		err := checkRemovable(r.status, node)
		if err != nil {
			return err
		}
	}
	r.reportReplacements(present)
	return r.runPlan(ctx, planAdditions(r.set, fresh))
}

func (r *Replicator) reportReplacements(present api.ReplicaSet) {
	added := listExcept(r.set.ListNodes(), present.ListNodes()...)
	for i, node := range listExcept(present.ListNodes(), r.set.ListNodes()...) {
		r.Cluster.opts.Printf("%s replaces %s for %s", added[i], node, r.name())
	}
}

func (r *Replicator) runPlan(ctx context.Context, plan []plannedStep) error {
	for _, s := range plan {
		err := r.runStep(ctx, s)
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *Replicator) runStep(ctx context.Context, s plannedStep) error {
	switch s.step {
	case stepInspect:
		return r.inspect(s.nodes...)
	case stepCheckStandbys:
		return r.forNodes(s.nodes, func(node string, _ *server) error { return r.checkStandby(node) })
	case stepBackUp:
		return r.backUp()
	case stepCheckUnchanged:
		return r.checkUnchanged(ctx, s.nodes)
	case stepCheckPorts:
		return r.checkPorts(s.nodes)
	case stepCompleteSet:
		return r.completeNewSet()
	case stepSave:
		return r.save()
	default:
		return r.newStep(s.step, s.nodes...)()
	}
}

// checkUnchanged follows the slow steps, during which another command or a failover may have outdated the plan.
func (r *Replicator) checkUnchanged(ctx context.Context, fresh []string) error {
	now, err := r.fetchSet()
	if err == nil && (now.Revision != r.set.Revision || cmp.Or(now.Primary, r.redis.Node, r.set.Primary) != r.set.Primary) {
		return errors.New("the replicas have changed meanwhile; repeat the command")
	}
	if err == nil {
		r.Databases, err = api.Ask(ctx, r.client, api.OpDatabases, api.None{})
	}
	return cmp.Or(err, checkUnused(r.Databases, r.set.Primary, fresh))
}

// listContents returns the databases in the primary's instance.
func (r *Replicator) listContents() []api.Database {
	return slices.DeleteFunc(slices.Clone(r.Databases), func(d api.Database) bool {
		return d.Instance() != r.Instance.Instance() || d.Node != r.set.Primary
	})
}

func (r *Replicator) backUp() (err error) {
	for _, d := range r.listContents() {
		if err == nil && d.State != api.DatabaseIncomplete && !d.IsForeign {
			_, err = r.Run(api.DatabaseBackUp, api.DatabaseRequest{DatabaseID: d.DatabaseID})
		}
	}
	return err
}

func (r *Replicator) listFormerMembers() (nodes []string) {
	for node, f := range r.facts {
		isUsed := checkUnused(r.Databases, r.set.Primary, []string{node}) != nil
		if r.isRedis() {
			isUsed = node == cmp.Or(r.set.Primary, r.redis.Node)
		}
		if f.IsMember &&
			!r.set.Has(node) &&
			(f.Set == r.set.Name || !isUsed) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
