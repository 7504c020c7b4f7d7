// Package advertise chooses the IP address that a server advertises to its peers, and corrects it while the node runs. See DESIGN.md.
//
// Read host.go (the choice at startup), evidence.go (when to change), monitor.go (the loop), then kernel_linux.go.
//
// Concurrency: a Host is immutable. A Monitor is safe for concurrent use; its Run blocks until the context ends.
package advertise
