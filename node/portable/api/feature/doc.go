// Package feature says which version of meshnode can do what. Servers ask through cluster.View, and clients through api.Projects.
//
// Concurrency: there is no state.
package feature
