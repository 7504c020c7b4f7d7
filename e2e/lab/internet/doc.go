// Package internet puts DNS on a lab's public network: the provider's zone example.com, and Unbound and BIND as resolvers.
//
// Concurrency: records may be added while resolvers ask.
//
// Read provider.go, resolvers.go, then visitor.go.
package internet
