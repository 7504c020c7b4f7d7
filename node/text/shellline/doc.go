// Package shellline says what a build's command and the scripts of a package.json do, so that a laptop and a server build alike.
//
// Concurrency: it has no state.
//
// Errors: there are none. What it does not recognize counts as not there.
//
// Read installs.go, then scripts.go.
package shellline
