package servers

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
)

// A Sentinel never forgets another, and counts it for its majority. So a set of Redis is never changed: its primary goes on, and gets
// a new set, whose certificates keep all former members out.

func (r *Replicator) replicateRedis(ctx context.Context, nodes []string) error {
	err := runInOrder(r.newStep(setup.StartReplica, r.set.ListNodes()...), func() error { return r.inspect(nodes...) })
	if err != nil {
		return err
	}
	members, isWhole, err := r.planRedisMembers(nodes)
	if err == nil && !isWhole {
		err = r.foundRedisSet(ctx, members)
	}
	if err != nil {
		return err
	}
	return r.newStep(setup.SetDataAside, r.listFormerMembers()...)()
}

// planRedisMembers returns the members of a new set, and whether the present one makes that unnecessary.
func (r *Replicator) planRedisMembers(nodes []string) (members []api.ReplicaMember, isWhole bool, _ error) {
	isWhole = true
	for _, node := range nodes {
		ip, err := r.checkNode(node)
		if err != nil {
			return nil, false, err
		}
		present, f := r.set.Find(node), r.facts[node]
		isWhole = isWhole && f.IsRunning && present == api.ReplicaMember{Node: node, Name: f.Member, IP: ip}
		members = append(members, newMember(node, ip))
	}
	if !isWhole && !r.facts[r.set.Primary].IsPrimary {
		return nil, false, fmt.Errorf("%s does not run as the primary on %s; see: meshnode status", r.name(), r.set.Primary)
	}
	return members, isWhole, nil
}

func newMember(node string, ip netip.Addr) api.ReplicaMember {
	return api.ReplicaMember{Node: node, Name: newUniqueName(node), IP: ip}
}

// foundRedisSet keeps the present set until the new members have passed all checks.
func (r *Replicator) foundRedisSet(ctx context.Context, members []api.ReplicaMember) error {
	present := r.set
	r.set.Members = members
	r.reportReplacements(present)
	err := r.runPlan(ctx, planRedisChecks(r.set))
	if err != nil {
		return err
	}
	// A working replica keeps its files, which protect the data until it has copied the primary again.
	others := slices.DeleteFunc(listExcept(r.set.ListNodes(), r.set.Primary), func(node string) bool {
		return r.facts[node].IsRunning && r.facts[node].Member == present.Find(node).Name
	})
	r.set = present
	if len(present.Members) > 1 {
		err = r.keepOneMember(present.Primary)
	}
	if err != nil {
		return err
	}
	r.set = api.ReplicaSet{Name: newUniqueName("meshnode"), Cluster: r.status.Cluster, Revision: r.set.Revision, Members: members,
		Primary: present.Primary, Parameters: r.facts[present.Primary].Parameters}
	r.set.Authority, err = replicas.NewAuthority()
	if err != nil {
		return err
	}
	return r.runPlan(ctx, planRedisStart(r.set, others))
}

// planRedisChecks changes nothing about the running database.
func planRedisChecks(set api.ReplicaSet) []plannedStep {
	nodes := set.ListNodes()
	return []plannedStep{{setup.InstallReplica, nodes}, {stepInspect, nodes}, {stepCheckStandbys, listExcept(nodes, set.Primary)},
		{stepBackUp, nil}, {stepCheckPorts, nodes}, {stepCheckUnchanged, nil}}
}

// planRedisStart ends with the record of the set, upon which the nodes let its members in.
func planRedisStart(set api.ReplicaSet, withOtherData []string) []plannedStep {
	return []plannedStep{{setup.SetDataAside, withOtherData}, {setup.ConfigureReplica, set.ListNodes()}, {stepSave, nil}}
}
