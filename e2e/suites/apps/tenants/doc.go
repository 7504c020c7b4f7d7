// Package tenants runs random operations on three projects that share a cluster and use the same app names. It checks that no project gets
// another's secret or files, and that no app is separated from its files without a warning. The same sequences run against the planner and
// the store here, and on real servers in e2e/suites/servers/random.
//
// Concurrency: a run belongs to one goroutine.
//
// Read tenants.go.
package tenants
