// Package tasks runs processes for operators that are no workers: commands in an app's release, and builds. DESIGN.md has the rules.
//
// Concurrency: each task runs on the goroutine of its request. One build runs at a time.
//
// Errors: they are for the operator. The exit code of a command is its result; that of a build's step is an error.
//
// Read tasks.go, process.go and terminal.go (one process), exec.go, build.go, limits.go (what a build may take), workspace.go (where it
// runs), packages.go (npm, pnpm, Yarn and Bun), then runtimes.go (what a release gets for its workers).
package tasks
