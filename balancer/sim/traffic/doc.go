// Package traffic defines and simulates the HTTP load scenarios used to evaluate load balancing. Three servers with two Node.js workers
// each are balanced either by the real package balancer or by a model of HAProxy tuned for the scenario. The benchmark in e2e/bench sends
// the same requests to real servers.
//
// Concurrency: a run uses a single goroutine and is deterministic for a given seed.
//
// Read scenarios.go, goal.go, result.go, then clock.go and worker.go (the model), meshnode.go and haproxy.go (the two balancers).
package traffic
