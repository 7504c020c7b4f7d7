// Package findings declares each kind of finding once, with its code, severity, text and remedy. Code decides by the fields of a finding,
// so any text here may be reworded. Codes are promised to scripts, and several kinds may share one.
//
// Concurrency: the kinds are never changed.
//
// Read finding.go, then the tables apps.go, requests.go and servers.go.
package findings
