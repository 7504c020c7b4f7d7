// Package vectors provides test requests that HTTP parsers are known to interpret differently.
//
// Concurrency: there is no shared state; each call returns new values.
package vectors
