// Package confine finds the requests that harm other requests, and decides which workers may serve them. It is pure.
//
// Concurrency: the caller holds a lock around all calls to a Tracker.
//
// Read request.go, routes.go, tracker.go and overtaking.go (what is observed); incidents.go, blocks.go, slowdown.go, experiment.go, load.go
// and floods.go (what is blamed); records.go (what the servers tell each other); then plan.go (where confined requests run).
package confine
