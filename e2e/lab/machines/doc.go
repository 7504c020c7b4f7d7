// Package machines boots Debian servers with systemd and sshd, and a laptop whose shell types the manual's commands.
//
// Concurrency: one goroutine drives a World. A Ledger's clients run beside it.
//
// Read world.go, shell.go, pages.go, then ledger.go.
package machines
