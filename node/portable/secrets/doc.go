// Package secrets recognizes credentials in variables and files, and masks secret values in text that leaves a server.
//
// Concurrency: it has no state, but for a MaskWriter, which is safe for concurrent use.
//
// Read credentials.go (what opens a database or an account), envfile.go (files with variables), files.go (files as secrets),
// values.go (what is hidden), then mask.go (in logs) and hide.go (in findings, which may quote a cut line).
package secrets
