// Package promises reads the table of docs/guarantees.md. e2e/arch checks the tests that it names, and e2e/cmd/pool runs them.
//
// Concurrency: it keeps no state.
package promises
