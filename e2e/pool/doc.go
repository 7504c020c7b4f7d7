// Command pool runs the tests of several suites, each in a process and a network namespace of its own: first those that need the
// machine for themselves, one by one, then all others in one pool. "make test-all" calls it from the top of the module. See
// e2e/suite/DESIGN.md.
//
// Concurrency: a goroutine for each running test; the report has a lock.
//
// Read main.go, then test.go (one test) and report.go (results and times).
package main
