// Package restore reads a snapshot and makes a cluster match it. It checks first and changes afterwards, and knows no flags or terminal.
//
// Concurrency: a Plan belongs to one goroutine.
//
// Read snapshot.go and items.go (the file), restoring.go (the plan), checks.go, servers.go (which server gets which data), files.go.
package restore
