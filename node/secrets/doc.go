// Package secrets recognizes credentials in variables and files, and masks secret values in text that leaves a server.
//
// Concurrency: it has no state.
//
// Read credentials.go (what opens a database or an account), envfile.go (files with variables), then hide.go (masking).
package secrets
