// Package kinds has the table of project kinds: how each is recognized, built and started. deploy, init and the manual use it. DESIGN.md
// has the rules.
//
// Concurrency: it has no state, and only reads a folder.
//
// Errors: they say what to add to the project.
//
// Read detect.go, table.go, frameworks.go, startline.go, then procfile.go.
package kinds
