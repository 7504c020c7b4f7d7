// Package isolation gives each project a Linux user of its own, and closes the data folder to those users.
//
// Concurrency: a Manager may be used by several goroutines. Its methods may wait for the disk.
//
// Errors: an app whose user cannot be prepared must not start, because it would run as root.
//
// Read manager.go, users.go, datafolder.go, then limits.go.
package isolation
