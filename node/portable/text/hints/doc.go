// Package hints knows errors that an app first shows when it runs with several workers or servers, and their remedies. A hint is only
// printed: nothing is decided by it.
//
// Concurrency: the package has no state.
package hints
