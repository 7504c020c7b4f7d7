// Package shellline analyzes build commands and package.json scripts, so that builds behave the same on a laptop and on a server.
//
// Concurrency: it has no state.
//
// Errors: there are none; unrecognized commands are ignored.
//
// Read installs.go, scripts.go, arguments.go, then commands.go.
package shellline
