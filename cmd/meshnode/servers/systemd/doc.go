// Package systemd writes, reads and updates the files that make the node a systemd service. It runs no commands.
//
// Concurrency: none.
//
// Read unit.go, isolation.go, files.go, then unitread.go.
package systemd
