// Package nonblock makes the system calls of sockets that do not block, past Go's scheduler.
//
// The scheduler is told of each ordinary system call, since any may take long. For that it wakes a thread that watches over them, and that looks every 20 us: a
// sixth of the processor time of a node that passes on many short connections. A call here holds its thread's place in the scheduler for the some
// microseconds that it takes. So it is for descriptors with O_NONBLOCK alone; anything else would hold up the whole process.
//
// Concurrency: as that of the system calls.
//
// Errors: the kernel's numbers (unix.Errno). A call that a signal interrupted is made again.
//
// Files in reading order: calls_linux.go, disconnect_linux.go.
package nonblock
