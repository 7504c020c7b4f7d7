// Package findings defines the code, severity, text and remedy of each kind of finding: a problem that an operator should act on. Callers
// rely only on a finding's fields, so any text here may be reworded. Codes must stay stable for scripts; several kinds may share a code.
//
// Concurrency: the kinds are read-only.
//
// Read finding.go, then the tables apps.go, requests.go and servers.go. explained.go lists which kind explains which.
package findings
