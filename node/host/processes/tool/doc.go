// Package tool runs short-lived helper programs. Exceeding a limit returns ErrEvaluation; a non-zero exit code is not an error.
//
// Concurrency: all functions block and are safe for concurrent use.
//
// Read evaluate.go, unprivileged.go, run.go, then version.go.
package tool
