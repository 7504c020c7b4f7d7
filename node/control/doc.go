// Package control implements a node's API handlers for operators and peers. Each area has its own type: overview (the whole cluster),
// localController (this node), appController, credentialChecker (what a stage may not have), hostController (added domains), output
// (worker logs), accessController (operator certificates) and recoveryController (backups and quorum loss). New gives each only what
// it uses.
//
// The package neither proxies connections nor starts workers. It commits changes to the replicated configuration, which
// node/traffic/dataplane and node/workers follow. Package node/portable/api defines the operations, their required roles and their wording
// in the audit log.
//
// A report is one server's api.LocalStatus, and a finding is an api.Warning. A rollout takes one app's release from server to server; a
// deployment changes several apps together. Both are open while in progress. A release is refused if its rollout fails or is canceled.
//
// Concurrency: all methods are safe for concurrent use.
//
// Errors: an error that the operator can act on is an *api.Error.
//
// Read control.go, then status.go, judge.go, servers.go, explain.go and voterhealth.go (the whole cluster); local.go, warnings.go,
// refused.go, clocks.go and exits.go (this node); apps.go, delete.go, releases.go, guards.go, rollout.go, placement.go and gatherall.go
// (apps); keepsecurity.go (what a rollback leaves); conversion.go (users and ports of older projects);
// stages.go and credentials.go (what a stage may not have); services.go (standby workers); logs.go, heldback.go and locallogs.go
// (worker logs); operators.go (access); rescue.go and recovery.go (quorum loss); upgrade.go and peers.go.
package control
