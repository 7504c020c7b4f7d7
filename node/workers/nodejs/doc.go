// Package nodejs fetches official builds of Node.js, from nodejs.org or a mirror of its folder dist.
//
// Concurrency: one call at a time for each cache folder.
//
// Errors: they are half sentences for the operator.
//
// Read mirror.go, then archive.go.
package nodejs
