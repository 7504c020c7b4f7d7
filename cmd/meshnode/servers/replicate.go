package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"meshnode/cmd/meshnode/setup"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// Replicator runs one "db replicate". See node/databases/replicas for its design.
type Replicator struct {
	Cluster *Cluster
	// Run runs an action of api.OpDatabase.
	Run                 func(action string, r api.DatabaseRequest) (api.DatabaseResult, error)
	Databases           []api.Database
	Named               []string // the servers that the operator has chosen
	OpenFirewall, Force bool

	set     api.ReplicaSet
	status  api.Status
	client  *api.Client
	servers map[string]*server // those with a login, by node
	facts   map[string]setup.ReplicaFacts
}

func (r *Replicator) load() error {
	stored, err := r.Run(api.ReplicasGet, api.DatabaseRequest{})
	members, loginErr := r.Cluster.requireMembers()
	if cmp.Or(err, loginErr) != nil {
		return cmp.Or(err, loginErr)
	}
	r.set, r.status, r.client = stored.Replicas, members[0].Status, members[0].newClient()
	r.servers, r.facts = make(map[string]*server), make(map[string]setup.ReplicaFacts)
	for _, s := range members {
		r.servers[s.Status.Node] = s
	}
	return r.inspect(slices.Collect(maps.Keys(r.servers))...)
}

func (r *Replicator) save() error {
	stored, err := r.Run(api.ReplicasSet, api.DatabaseRequest{Replicas: r.set})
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
		facts, err := callAgent(s, setup.InspectReplica, api.None{})
		mu.Lock()
		defer mu.Unlock()
		r.facts[node] = facts
		return err
	})
}

// newStep returns a function for runInOrder, which runs a step on several nodes at once.
func (r *Replicator) newStep(step setup.ReplicaStep, nodes ...string) func() error {
	return func() error {
		return r.forNodes(nodes, func(node string, s *server) error {
			return runOnAgent(s, step, setup.Replica{Set: r.set, Node: node, Version: r.facts[node].Versions["PostgreSQL"]})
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

// Replicate creates, completes or repairs the replica set. A new one begins with the PostgreSQL on the node first.
func (r *Replicator) Replicate(ctx context.Context, first string) error {
	err := r.load()
	if err != nil {
		return err
	}
	if len(r.set.Members) == 1 {
		return errors.New("an earlier command was interrupted; finish it first: " + undoCommand)
	}
	r.set.Primary = cmp.Or(r.set.Primary, first)
	usable := slices.DeleteFunc(slices.Clone(r.status.Members), func(m api.MemberStatus) bool {
		return m.Temporary || m.Status != "alive" || r.servers[m.Node] == nil
	})
	for _, node := range r.set.ListNodes() {
		if r.servers[node] == nil && FindMember(r.status, node).Status == "alive" {
			return fmt.Errorf("the context has no working login for %s; give one: meshnode server add LOGIN", node)
		}
	}
	nodes, err := chooseReplicaNodes(r.set, r.status.Replication, usable, r.Named)
	if err != nil {
		return err
	}
	members, fresh, err := r.planMembers(nodes)
	if err == nil && len(fresh) > 0 {
		err = r.addMembers(ctx, members, fresh)
	}
	if err != nil {
		return err
	}
	return r.startMembers(ctx)
}

// addMembers changes nothing about the running database.
func (r *Replicator) addMembers(ctx context.Context, members []api.ReplicaMember, fresh []string) error {
	for _, node := range listExcept(r.set.ListNodes(), api.ReplicaSet{Members: members}.ListNodes()...) {
		err := checkRemovable(r.status, node)
		if err != nil {
			return err
		}
		r.Cluster.opts.Printf("%s replaces %s", fresh[0], node)
	}
	r.set.Members = members
	return r.runPlan(ctx, planAdditions(r.set, fresh))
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
	now, err := r.Run(api.ReplicasGet, api.DatabaseRequest{})
	if err == nil && (now.Replicas.Revision != r.set.Revision || cmp.Or(now.Replicas.Primary, r.set.Primary) != r.set.Primary) {
		return errors.New("the replicas have changed meanwhile; repeat the command")
	}
	if err == nil {
		r.Databases, err = api.Ask(ctx, r.client, api.OpDatabases, api.None{})
	}
	return cmp.Or(err, checkUnused(r.Databases, r.set.Primary, fresh))
}

func (r *Replicator) backUp() (err error) {
	for _, d := range r.Databases {
		if err == nil && d.Engine == spec.Postgres && d.Node == r.set.Primary && d.State != api.DatabaseIncomplete && !d.IsForeign {
			_, err = r.Run(api.DatabaseBackUp, api.DatabaseRequest{DatabaseID: d.DatabaseID})
		}
	}
	return err
}

func (r *Replicator) listFormerMembers() (nodes []string) {
	for node, f := range r.facts {
		isUsed := checkUnused(r.Databases, r.set.Primary, []string{node}) != nil
		if f.UsesPatroni && !r.set.Has(node) && (f.Set == r.set.Name || !isUsed) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (r *Replicator) startMembers(ctx context.Context) error {
	err := r.runPlan(ctx, planStart(r.set, r.listFormerMembers()))
	if err != nil {
		return err
	}
	return awaitStatus(ctx, r.client, func(status api.Status) error {
		state := cmp.Or(status.Replication, &api.Replication{})
		if !state.Survives {
			return fmt.Errorf("the replicas are set up, but %s; see: meshnode status", state.DescribeProblems(""))
		}
		return nil
	})
}
