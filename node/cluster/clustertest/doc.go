// Package clustertest provides tests with the store of a single-server cluster that needs no network.
//
// Concurrency: the rules of store.Store apply.
package clustertest
