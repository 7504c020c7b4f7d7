// Package nonblock makes system calls on non-blocking sockets without involving Go's scheduler.
//
// An ordinary system call notifies the scheduler, which wakes a monitor thread (sysmon) that polls every 20 us. That costs a sixth of the
// CPU time of a node that relays many short connections. The raw calls here keep their scheduler slot (P) for the few microseconds they
// take. Use them only on O_NONBLOCK descriptors; a call that blocks would stall the whole process.
//
// Concurrency: the same as for the underlying system calls.
//
// Errors: unix.Errno values. Calls interrupted by a signal are retried.
//
// Read calls_linux.go, then disconnect_linux.go.
package nonblock
