// Command pool runs the tests of several suites, each in its own process and network namespace. Tests that need the whole machine run
// first, one by one; the rest run in one parallel pool. "make test-suites" calls it from the module root, and "make test-promises" with
// -promises. With -rotate it runs tests at their full size instead, for "make test-long". See e2e/support/suite/DESIGN.md.
//
// Concurrency: a goroutine for each running test; the report has a lock.
//
// Read main.go, then test.go (one test), report.go (results and times) and promises.go. The rotation is in rotation.go, sizes.go (which
// tests belong to it), history.go (the results so far) and record.go (which adds those of a log).
package main
