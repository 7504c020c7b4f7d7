package dbsetup

import (
	"context"
)

// InstallReplica installs the programs of a member.
func (m Manager) InstallReplica(ctx context.Context, r Replica) error {
	if r.isRedis() {
		return m.installRedis(ctx, r)
	}
	return m.installPatroni(ctx, r)
}

// HoldReplicaPorts opens the ports of a new member, so that the others can probe it.
func (m Manager) HoldReplicaPorts(ctx context.Context, r Replica) error {
	if r.isRedis() {
		return m.holdRedisPorts(ctx, r)
	}
	return m.holdPostgresPorts(ctx, r)
}

// ConfigureReplica writes the files of a member.
func (m Manager) ConfigureReplica(ctx context.Context, r Replica) error {
	if r.isRedis() {
		return m.configureRedis(ctx, r)
	}
	return m.configurePostgres(ctx, r)
}

// StartReplica starts a member.
func (m Manager) StartReplica(ctx context.Context, r Replica) error {
	if r.isRedis() {
		return m.startRedis(ctx, r)
	}
	return m.startPatroni(ctx, r)
}

// StopReplica stops a member.
func (m Manager) StopReplica(ctx context.Context, r Replica) error {
	if r.isRedis() {
		return m.stopRedis(ctx, r)
	}
	return m.stopPatroni(ctx, r)
}

// RunAlone turns a member into a database without replicas.
func (m Manager) RunAlone(ctx context.Context, r Replica) error {
	if r.isRedis() {
		return m.runRedisAlone(ctx, r)
	}
	return m.runPostgresAlone(ctx, r)
}

// SetDataAside moves the data of a former member out of the way.
func (m Manager) SetDataAside(ctx context.Context, r Replica) error {
	if r.isRedis() {
		return m.setRedisAside(ctx, r)
	}
	return m.setPostgresAside(ctx, r)
}
