// Package workers decides which workers run on this server. It compares the configuration with the running processes
// (node/workers/reconcile) and has the supervisor start and stop them.
//
// A slot is a worker's numbered place in its app. A job runs on a schedule; a step, such as a migration, runs once during a deploy. A
// singleton has one worker in the whole cluster, and runs here only while this server holds a lease from the leader (node/cluster/leader).
//
// Concurrency: Run owns all mutable state; WantedCount and PerServerCount are safe for concurrent use.
//
// Read workers.go (worker counts), actuate.go (starts and stops), spec.go (supervisor specs), dirty.go (apps to reconcile), jobs.go,
// steps.go, memory.go (rollout batch size), deleted.go (workers of a deleted app), static.go (static sites), then lease.go.
package workers
