// Package reuseport manages SO_REUSEPORT groups, in which the kernel chooses between the node's socket and the workers' sockets on one
// address. The caller supplies the rule: balancer/tcp chooses by worker load, balancer/udp by client address.
//
// A Group opens the workers' sockets, keeps duplicates of them, has them outlive the node, and takes back what a worker leaves behind. What differs between
// the two callers is a Kind. Sockets is the table from which the kernel chooses, and the end of the program that does.
//
// Concurrency: a Group has a lock, which the caller takes for its own notes as well. Sockets relies on that lock.
//
// Errors: ErrKernel, where the kernel or this user's rights do not allow it.
//
// Files in reading order: group.go, sockets_linux.go.
package reuseport
