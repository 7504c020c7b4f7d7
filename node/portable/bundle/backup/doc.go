// Package backup streams the tar archives of "meshnode snapshot" and restores their shared paths (app data that outlasts releases).
//
// Concurrency: a Writer is not safe for concurrent use. The functions share no state.
//
// Errors: Read returns ErrDamaged for a truncated or altered stream; entries visited up to that point must not be used.
//
// Read archive.go (the format; DESIGN.md has the rationale), tree.go (saving a shared folder), sqlite.go and sqliteunlocked.go
// (saving a live database), then extract.go and target.go (restoring), result.go, data.go (detecting app data),
// dumps.go and encryption.go.
package backup
