// Command pool runs the tests of several suites, each in its own process and network namespace. Tests that need the whole machine run
// first, one by one; the rest run in one parallel pool. "make test-all" calls it from the module root. See e2e/suite/DESIGN.md.
//
// Concurrency: a goroutine for each running test; the report has a lock.
//
// Read main.go, then test.go (one test) and report.go (results and times).
package main
