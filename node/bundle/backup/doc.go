// Package backup writes and reads the file of meshnode snapshot as a stream. DESIGN.md has the format and the reasons.
//
// Concurrency: a Writer belongs to one goroutine. The functions share nothing.
//
// Errors: Read returns ErrDamaged for a stream that is cut short or altered; what it has visited until then must not be used.
//
// Read archive.go (the format), tree.go (a shared folder into it), sqlite.go (a database that is in use), then extract.go and
// target.go (back onto a disk), result.go, and data.go (what counts as an app's data).
package backup
