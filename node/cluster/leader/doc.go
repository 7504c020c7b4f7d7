// Package leader runs the Raft leader's cluster-wide tasks: choosing voters, driving rollouts and deployments, and placing the workers of
// apps that have a cluster-wide total.
//
// The decisions themselves are pure functions in store/quorum, node/workers/reconcile and node/cluster/deployment.
//
// Concurrency: the store runs each task in its own goroutine while this server is leader. RenewLease may be called at any time.
//
// Read leader.go, candidates.go, rollout.go, deployments.go, placement.go, drains.go, then leases.go (leases for singleton apps).
package leader
