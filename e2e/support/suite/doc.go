// Package suite holds the helpers that end-to-end suites share on top of package lab: flags, ready-made clusters and projects, and checks.
// A helper that only one suite uses stays in that suite. See DESIGN.md.
//
// Concurrency: functions may be called from parallel tests; a value belongs to the test that made it.
//
// Read main.go (flags, and how a suite runs), then matrix.go (e2e/FAULTS.md). The other files are independent of each other.
package suite
