// Package leader is what a server does for the whole cluster while it leads: it says who votes, takes releases from server to server, and gives workers that are
// counted in the whole cluster their servers.
//
// The decisions themselves are pure functions in store/quorum, node/reconcile and node/cluster/deployment.
//
// Concurrency: every task is one goroutine of the store's, from the moment at which this server leads until it does no more. Renew may be called at any time.
//
// Read leader.go, candidates.go, rollout.go, deployments.go, places.go, drains.go, then grants.go
// (which server may run what is to run once).
package leader
