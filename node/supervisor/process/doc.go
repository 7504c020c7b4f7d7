// Package process runs one program until it ends: a group of the kernel's processes, or a server within the node.
//
// Concurrency: one goroutine calls Wait. Any may call the other methods.
//
// Errors: a failure to wait is part of the Exit. A signal to what has ended does nothing.
//
// Read process.go, group.go, server.go, then memory.go.
package process
