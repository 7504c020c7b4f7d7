// Package traffic has the scenarios of HTTP requests by which balancing is judged, and simulates them: three servers with two Node.js
// workers each, placed by the shipped code of package balancer, or by a model of HAProxy that is tuned for the scenario. The benchmark
// in e2e/bench sends the same requests to real servers.
//
// Concurrency: a run is for one goroutine. Runs with the same seed are the same.
//
// Read scenarios.go, goal.go, result.go, then clock.go and worker.go (the model), meshnode.go and haproxy.go (the contenders).
package traffic
