package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/portable/api"
)

func (r *Replicator) formatUndoCommand() string {
	if r.isRedis() {
		return api.FormatDatabaseCommand("replicate", r.Instance.DatabaseID) + " -undo"
	}
	return "meshnode db replicate postgres -undo"
}

// Undo returns to a single instance, and returns its node. It is "" if there was no replica set.
func (r *Replicator) Undo(ctx context.Context) (node string, _ error) {
	err := r.load(ctx)
	if err != nil {
		return "", err
	}
	if r.set.Name == "" {
		return r.undoUnrecorded()
	}
	if len(r.set.Members) > 1 {
		err = r.keepOneMember(cmp.Or(cmp.Or(r.Named...), r.set.Primary))
	}
	node = r.set.Primary
	if err == nil && r.servers[node] == nil && !r.Force {
		err = fmt.Errorf("%s has the data, but does not answer; start it, or if it is lost, add -force", node)
	}
	if err == nil {
		err = runInOrder(r.newStep(setup.RunAlone, node), r.newStep(setup.SetDataAside, r.listFormerMembers()...))
	}
	if err != nil {
		return "", err
	}
	r.set.Members = nil
	return node, r.save()
}

// undoUnrecorded clears away the members of a set that the cluster does not know, as after the restore of an older snapshot. A member that
// is named, or has a project's database, goes on alone.
func (r *Replicator) undoUnrecorded() (node string, _ error) {
	unused := listExcept(r.listFormerMembers(), r.Named...)
	kept, risks := planUnrecorded(r.facts, unused)
	if len(risks) > 0 && !r.Force {
		return "", fmt.Errorf("this cluster has no record of these replicas: %s; choose the server to keep with -on-node NAME, "+
			"or add -force", strings.Join(risks, "; "))
	}
	return cmp.Or(kept...), runInOrder(r.newStep(setup.StopReplica, unused...), r.newStep(setup.RunAlone, kept...),
		r.newStep(setup.SetDataAside, unused...))
}

// planUnrecorded returns the members that stay, and each way in which writes could be left behind.
func planUnrecorded(facts map[string]dbsetup.ReplicaFacts, unused []string) (kept, risks []string) {
	nodes := slices.Sorted(maps.Keys(facts))
	kept = slices.DeleteFunc(listExcept(nodes, unused...), func(node string) bool { return !facts[node].IsMember })
	for _, node := range nodes {
		switch f, isUnused := facts[node], slices.Contains(unused, node); {
		case isUnused && f.IsPrimary:
			risks = append(risks, node+" runs the primary, whose data would be moved aside")
		case isUnused && len(kept) == 0 && f.DataVersion != "":
			risks = append(risks, "the data on "+node+" would be moved aside")
		case slices.Contains(kept, node) && !f.IsPrimary:
			risks = append(risks, node+" would go on, but is no primary and may lack the last writes")
		}
	}
	return kept, risks
}

// keepOneMember stops the others before it trusts that node is the primary, because then none can take over.
func (r *Replicator) keepOneMember(node string) error {
	others := listExcept(r.set.ListNodes(), node)
	wasPrimary := r.facts[node].IsPrimary
	hasData := func(node string) bool {
		return r.facts[node].Member == r.set.Find(node).Name && r.facts[node].DataVersion != ""
	}
	reported := cmp.Or(r.findState(r.status), &api.Replication{}).Primary
	switch {
	case !r.set.Has(node) || len(r.Named) > 1:
		return errors.New("name one server of the replicas; see: meshnode db list")
	case cmp.Or(reported, node) != node || slices.ContainsFunc(others, func(other string) bool { return r.facts[other].IsPrimary }):
		return fmt.Errorf("another server than %s has the primary of %s; repeat the command without -on-node", node, r.name())
	case r.facts[node].HasLostFiles && slices.ContainsFunc(others, hasData):
		return fmt.Errorf("%s has lost the files of %s; wait until another server has the primary: meshnode status", node, r.name())
	case !wasPrimary &&
		!r.Force, !wasPrimary && !hasData(node) && slices.ContainsFunc(others, hasData):
		return fmt.Errorf("%s has no primary; start its servers, or go on with the data of one that is up, which may lack the last "+
			"writes: %s -force -on-node NAME", r.name(), r.formatUndoCommand())
	}
	err := runInOrder(r.newStep(setup.StopReplica, others...), func() error { return r.inspect(node) })
	if err == nil && wasPrimary && !r.facts[node].IsPrimary {
		err = errors.New("the primary has changed meanwhile; repeat the command")
	}
	if err != nil {
		return errors.Join(err, r.newStep(setup.StartReplica, others...)())
	}
	r.set.Members, r.set.Primary = []api.ReplicaMember{r.set.Find(node)}, node
	return r.save()
}
