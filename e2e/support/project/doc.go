// Package project writes a folder with several apps and a migration, for the suites that deploy projects.
//
// Concurrency: a value belongs to the test that made it.
//
// Read project.go.
package project
