// Package servers adds, upgrades and removes the servers of a context, over the user's ssh.
//
// Concurrency: a Cluster belongs to one goroutine. It calls Options.Say from several.
//
// Errors: whole sentences for the operator, one line for each problem.
//
// Read cluster.go, login.go, add.go, network.go, upgrade.go, remove.go, health.go, then dns.go.
package servers
