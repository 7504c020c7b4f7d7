// Package wholefile writes files atomically, so that even a power failure never leaves a partial file in place.
//
// Concurrency: all functions are safe for concurrent use; the last write to a file wins.
package wholefile
