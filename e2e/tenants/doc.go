// Package tenants draws what three projects with equal names of apps do on one cluster, and checks that none gets another's secret or
// files, and that no app starts away from its files unannounced. The same sequences run on the planner and the store here, and on real
// servers in e2e/random.
//
// Concurrency: a run belongs to one goroutine.
//
// Read tenants.go.
package tenants
