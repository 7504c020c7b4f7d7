// Package nodejs downloads official Node.js builds from nodejs.org or a mirror of its dist folder.
//
// Concurrency: one call at a time per cache folder.
//
// Errors: they are phrases to embed in a message to the operator.
//
// Read mirror.go, then archive.go.
package nodejs
