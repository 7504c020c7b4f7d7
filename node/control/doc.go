// Package control is what operators and peers may ask of a node, and what it answers with, one subject a type: the whole cluster (overview), this node (local),
// apps, what workers print (output), who may do what and what is kept of it (records), and lost servers (rescue).
//
// It moves no connection and starts no worker: changes go into the configuration, which node/dataplane and node/workers follow. The operations themselves, who may ask
// for them and their words in the audit log are in node/api.
//
// Concurrency: all methods may be called from several goroutines.
//
// Errors: *api.Error where the operator can act on it.
//
// Read control.go, then status.go, servers.go, explain.go and turnout.go (the whole cluster), local.go, warnings.go, refused.go, clocks.go and exits.go
// (this node), apps.go, releases.go, guards.go, rollout.go, placement.go and readable.go (apps), services.go (workers on standby), logs.go,
// heldback.go and locallogs.go (output), audits.go and operators.go (records), rescue.go and recovery.go (lost servers),
// upgrade.go and peers.go.
package control
