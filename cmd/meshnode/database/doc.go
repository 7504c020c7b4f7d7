// Package database orders the steps of "meshnode db": what root installs on the servers, and what the nodes do. The design is in
// node/databases.
//
// Concurrency: a Command runs one operation at a time.
//
// Read command.go, then install.go.
package database
