package setup

import (
	"context"

	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/portable/api"
)

// ReplicaStep is a call that changes a member of a replica set.
type ReplicaStep = Call[dbsetup.Replica, api.None]

// The steps, in the order of a member's life. JoinEtcd and AwaitReplica are only for PostgreSQL.
const (
	InstallReplica   ReplicaStep = "install replica"
	HoldReplicaPorts ReplicaStep = "hold replica ports"
	ConfigureReplica ReplicaStep = "configure replica"
	JoinEtcd         ReplicaStep = "join etcd"
	StartReplica     ReplicaStep = "start replica"
	AwaitReplica     ReplicaStep = "await replica"
	StopReplica      ReplicaStep = "stop replica"
	RunAlone         ReplicaStep = "run alone"
	SetDataAside     ReplicaStep = "set data aside"
)

// databases is built for each use, because each call of the agent has its own System.Report.
func (m Machine) databases() dbsetup.Manager {
	return dbsetup.Manager{System: m.System, DataDir: m.DataDir, Ports: m.probeListener}
}

// SetUpDatabase waits for the set-up lock, and brings this server to the goal. It can be repeated.
func (m Machine) SetUpDatabase(ctx context.Context, in dbsetup.Instance) (api.None, error) {
	return withLock(m, m.databases().SetUpInstance)(ctx, in)
}

func (m Machine) registerReplicaSteps(h handlers) {
	db := m.databases()
	InstallReplica.registerHandler(h, withLock(m, db.InstallReplica))
	HoldReplicaPorts.registerHandler(h, withLock(m, db.HoldReplicaPorts))
	ConfigureReplica.registerHandler(h, withLock(m, db.ConfigureReplica))
	StartReplica.registerHandler(h, withLock(m, db.StartReplica))
	StopReplica.registerHandler(h, withLock(m, db.StopReplica))
	RunAlone.registerHandler(h, withLock(m, db.RunAlone))
	SetDataAside.registerHandler(h, withLock(m, db.SetDataAside))
	JoinEtcd.registerHandler(h, withLock(m, db.JoinEtcd))
	AwaitReplica.registerHandler(h, db.AwaitReplica) // without the lock, because a copy may take hours
	InspectReplica.registerHandler(h, db.InspectReplica)
}
