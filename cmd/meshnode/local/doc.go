// Package local implements the CLI's server-only actions: running and stopping the node, diagnosing the machine and serving files. No other
// CLI package imports the node. On macOS, and with the build tag "client", the stubs in client.go are used instead.
//
// Concurrency: RunNode must be called on the main thread; everything else may run on any goroutine.
//
// Read options.go, node.go, process.go, serve.go, then client.go.
package local
