// Package admission looks at a running worker for signs of state, and refuses a release that brings new state to several workers.
//
// Concurrency: Gate is safe for concurrent use.
//
// Errors: what cannot be seen counts as absent, and so refuses nothing.
//
// Read gate.go, then observe.go.
package admission
