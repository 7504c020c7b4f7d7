package servers

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// chooseReplicaNodes keeps the members that are up, the healthy ones first, and prefers other zones for new ones.
func chooseReplicaNodes(set api.ReplicaSet, state *api.Replication, usable []api.MemberStatus, named []string) ([]string, error) {
	zones := make(map[string]string)
	for _, m := range usable {
		zones[m.Node] = m.Zone
	}
	spare := slices.Sorted(maps.Keys(zones))
	for _, node := range append([]string{set.Primary}, named...) {
		if !slices.Contains(spare, node) {
			return nil, fmt.Errorf("%q is not a permanent server that is up and has an SSH login in the context; see: meshnode status",
				node)
		}
	}
	chosen := slices.Compact(slices.Sorted(slices.Values(append([]string{set.Primary}, named...))))
	if len(chosen) > replicas.Size {
		return nil, fmt.Errorf("name at most two servers beside the primary on %s, which meshnode drain moves away", set.Primary)
	}
	rank := func(node string) int {
		switch {
		case set.Has(node) && !state.HasProblem(node):
			return -1
		case set.Has(node):
			return 0
		case !slices.ContainsFunc(chosen, func(other string) bool { return zones[other] == zones[node] }):
			return 1
		}
		return 2
	}
	for len(chosen) < replicas.Size {
		spare = slices.DeleteFunc(spare, func(node string) bool { return slices.Contains(chosen, node) })
		if len(spare) == 0 {
			return nil, fmt.Errorf("replicas need three permanent servers that are up and have SSH logins, and there is only %s; "+
				"start one that is down, or add one: meshnode server add LOGIN", strings.Join(chosen, " and "))
		}
		chosen = append(chosen, slices.MinFunc(spare, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) }))
	}
	return chosen, nil
}

var unusualInName = regexp.MustCompile(`[^a-z0-9]+`)

// newUniqueName is valid in Patroni, etcd and PostgreSQL.
func newUniqueName(base string) string {
	return fmt.Sprintf("%.40s-%s", unusualInName.ReplaceAllString(strings.ToLower(base), "-"), strings.ToLower(rand.Text()[:5]))
}

// checkNode returns the address of a server that is to be a member.
func (r *Replicator) checkNode(node string) (netip.Addr, error) {
	f := r.facts[node]
	if f.IsMember && f.Member == "" && !r.Force {
		return netip.Addr{}, fmt.Errorf("%s has lost the files of %s in %s; mount its disk, or if that is lost, add -force", node,
			r.name(), spec.DatabasesFolder)
	}
	addr, err := netip.ParseAddrPort(FindMember(r.status, node).Addr)
	return addr.Addr(), err
}

// planMembers returns the members, and the nodes among them that start afresh.
func (r *Replicator) planMembers(nodes []string) (members []api.ReplicaMember, fresh []string, _ error) {
	for _, node := range nodes {
		ip, err := r.checkNode(node)
		if err != nil {
			return nil, nil, err
		}
		m := r.set.Find(node)
		if m.Name != r.facts[node].Member || m.IP != ip {
			m, fresh = newMember(node, ip), append(fresh, node)
		}
		members = append(members, m)
	}
	switch primary := r.facts[r.set.Primary]; {
	case len(fresh) == 0:
	case r.set.Revision > 0 && (len(fresh) > 1 || fresh[0] == r.set.Primary):
		return nil, nil, fmt.Errorf("%s would be new, but only one standby can be replaced at a time; to begin again: %s",
			strings.Join(fresh, " and "), r.formatUndoCommand())
	case !primary.IsPrimary:
		return nil, nil, fmt.Errorf("PostgreSQL does not run as the primary on %s; see: meshnode status", r.set.Primary)
	}
	return members, fresh, checkUnused(r.Databases, r.set.Primary, fresh)
}

// checkRemovable refuses to take a running member away while another is broken, because etcd could lose its majority.
func checkRemovable(status api.Status, node string) error {
	if FindMember(status, node).Status != "alive" {
		return nil
	}
	return status.Replication.CheckSpare(node)
}

// checkUnused refuses a standby whose own PostgreSQL has data, since a server has only one.
func checkUnused(all []api.Database, primary string, nodes []string) error {
	for _, d := range all {
		isInTheWay := func(node string) bool {
			return d.Engine == spec.Postgres && node != primary && slices.Contains(nodes, node)
		}
		if isInTheWay(d.Node) && d.State != api.DatabaseIncomplete {
			return fmt.Errorf("%s has %s in a PostgreSQL of its own; move it first: %s -on-node %s", d.Node, d.App,
				api.FormatDatabaseCommand("restore", d.DatabaseID), api.ShellQuote(primary))
		}
		for _, former := range d.Former {
			if isInTheWay(former.Node) {
				return fmt.Errorf("%s still has a former database of %s; delete it first: meshnode db delete %s", former.Node, d.App,
					former.Name)
			}
		}
	}
	return nil
}

// checkAlike refuses a standby that could not take the primary's place.
func checkAlike(primary, standby dbsetup.ReplicaFacts) error {
	for _, part := range slices.Sorted(maps.Keys(primary.Versions)) {
		if primary.Versions[part] != standby.Versions[part] {
			return fmt.Errorf("%s is %s there, and %s on the primary, which could damage the data; "+
				"choose servers with the same system: -on-node NAME,NAME", part, standby.Versions[part], primary.Versions[part])
		}
	}
	for _, name := range primary.Extensions {
		if !slices.Contains(standby.Extensions, name) {
			return fmt.Errorf("it lacks the primary's extension %s; install its package there", name)
		}
	}
	return nil
}

func (r *Replicator) checkStandby(node string) error {
	const reserveMiB = 1024
	needed := uint64(reserveMiB)
	for _, d := range r.listContents() {
		needed += d.Bytes >> 20
	}
	if r.facts[node].FreeMiB < needed {
		return fmt.Errorf("a standby needs %d MiB in %s, which has %d MiB free; add space", needed, spec.DatabasesFolder,
			r.facts[node].FreeMiB)
	}
	return checkAlike(r.facts[r.set.Primary], r.facts[node])
}

// completeNewSet fixes what stays the same for the life of a set.
func (r *Replicator) completeNewSet() (err error) {
	const leastWAL, mostWAL = 256, 4096 // MiB
	wal, primary := uint64(mostWAL), r.facts[r.set.Primary]
	for _, node := range r.set.ListNodes() {
		wal = max(min(wal, r.facts[node].FreeMiB/10), leastWAL)
	}
	r.set.Name, r.set.Cluster = newUniqueName("meshnode"), r.status.Cluster
	r.set.UsesV2 = primary.Versions["Patroni"] == "3"
	r.set.Parameters = map[string]string{"wal_keep_size": fmt.Sprint(wal, "MB"), "max_slot_wal_keep_size": fmt.Sprint(wal, "MB")}
	maps.Copy(r.set.Parameters, primary.Parameters)
	r.set.Authority, err = replicas.NewAuthority()
	return err
}
