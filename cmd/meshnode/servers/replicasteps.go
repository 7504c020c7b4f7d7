package servers

import (
	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/node/portable/api"
)

// The steps that the client takes itself.
const (
	stepInspect        setup.ReplicaStep = "inspect"
	stepCheckStandbys  setup.ReplicaStep = "check standbys"
	stepBackUp         setup.ReplicaStep = "back up"
	stepCheckUnchanged setup.ReplicaStep = "check unchanged"
	stepCheckPorts     setup.ReplicaStep = "check ports"
	stepCompleteSet    setup.ReplicaStep = "complete set"
	stepSave           setup.ReplicaStep = "save"
)

// plannedStep runs on its nodes at once.
type plannedStep struct {
	step  setup.ReplicaStep
	nodes []string
}

// planAdditions ends with the record of the set, which has the fresh nodes as members already.
func planAdditions(set api.ReplicaSet, fresh []string) []plannedStep {
	standbys := listExcept(fresh, set.Primary)
	plan := []plannedStep{{setup.InstallReplica, fresh}, {stepInspect, fresh}, {stepCheckStandbys, standbys}, {stepBackUp, nil},
		{stepCheckUnchanged, fresh}, {setup.SetDataAside, standbys}}
	if set.Revision > 0 {
		return append(plan, []plannedStep{{stepCheckPorts, fresh}, {stepSave, nil}}...)
	}
	// RunAlone removes the etcd of an interrupted attempt.
	return append(plan, []plannedStep{{setup.RunAlone, []string{set.Primary}}, {stepCheckPorts, fresh}, {stepCompleteSet, nil},
		{setup.ConfigureReplica, fresh}, {setup.JoinEtcd, fresh}, {stepSave, nil}}...)
}

// planStart brings the members of a recorded set to run, and clears the former ones away.
func planStart(set api.ReplicaSet, former []string) []plannedStep {
	nodes := set.ListNodes()
	return []plannedStep{{setup.ConfigureReplica, nodes}, {setup.SetDataAside, former}, {setup.JoinEtcd, nodes},
		{setup.StartReplica, nodes}, {setup.AwaitReplica, nodes}}
}
