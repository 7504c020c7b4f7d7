// Package dbsetup installs, starts, replicates and removes PostgreSQL and Redis on the local machine. It runs as root, for package setup.
//
// Concurrency: the caller holds the set-up lock during each change.
//
// Errors: complete sentences for the operator, without the server's name.
//
// Read database.go and steps.go, then replica.go for PostgreSQL's replicas, and redisreplica.go for those of Redis.
package dbsetup
