// Package trial checks a site's front page with its scripts and styles, and finds files that must not be public. DESIGN.md has the rules.
//
// Concurrency: the package is stateless.
//
// Errors: what is wrong with a site is a result. An error means that its files could not be read.
//
// Read page.go, static.go, private.go, then server.go.
package trial
