// Command pool runs the tests of several suites, each in its own process and network namespace. Tests that need the whole machine run
// first, one by one; the rest run in one parallel pool. "make test-all" calls it from the module root. With -rotate it runs tests at their
// full size instead, for "make test-long". See e2e/suite/DESIGN.md.
//
// Concurrency: a goroutine for each running test; the report has a lock.
//
// Read main.go, then test.go (one test), report.go (results and times), rotation.go and history.go (when each test last passed).
package main
