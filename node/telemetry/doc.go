// Package telemetry configures the node's logging and metrics; all other packages are given a logger and a metrics instance.
//
// It measures nothing itself. Raft emits to the global instance of armon/go-metrics, and memberlist to that of hashicorp/go-metrics, its
// renamed successor. A bridge takes both into our instance, or they would be lost without a word.
//
// Concurrency: everything is set up once, before raft and memberlist start.
//
// Read logging.go, metrics.go, names.go, bridge.go, http.go.
package telemetry
