// Command demo shows a cluster on one machine: three servers on loopback addresses, a shop that is deployed to them, simulated visitors
// and the dashboard. It prints commands to paste, and counts the requests that are lost. "make demo" runs it until Ctrl-C.
//
// It is no test bed: package e2e/lab is. It uses meshnode as an operator does, through the command line only.
//
// Concurrency: the demo starts every server itself, also for a pasted command, so it can end them all. The kernel ends them with the
// thread that started them, so no goroutine here may lock its thread.
//
// Errors: one line that says what is in the way. After an error or Ctrl-C, its processes and its folder are gone.
//
// Read main.go (what happens, in order), folder.go (its files), guide.go (the commands to paste), control.go (those that the demo
// carries out), cluster.go, server.go (one process), await.go, visitors.go (requests and their count), dashboard.go.
package main
