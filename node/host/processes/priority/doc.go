// Package priority puts builds and previews behind the workers of production, also on a server without control groups.
//
// Concurrency: the functions are safe for concurrent use.
package priority
