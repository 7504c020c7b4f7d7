// Package filewatch reports changes in folders. It wraps fsnotify so that Add never blocks on an unread error channel.
//
// Concurrency: all methods are safe for concurrent use.
//
// Errors: fsnotify's errors, which wrap the kernel's, are returned unchanged.
package filewatch
