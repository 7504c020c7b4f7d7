// Package appdata finds an app's data, and keeps it from one release to the next.
//
// Data is what an app has created or changed, without caches, logs and build output. A shared path outlasts releases: its data lives at its
// home in the project's shared folder, and each release folder has a symlink to it. A hand-over passes shared paths from one release
// folder to the next. See DESIGN.md.
//
// Concurrency: Store is safe for concurrent use. A Baseline never changes, and scans share no state.
//
// Errors: a scan skips what it cannot read, and says so in its result. A failed hand-over can be repeated.
//
// Read names.go, baseline.go and scan.go; store.go and layout.go; for shared paths handover.go, usage.go, releasepath.go, sharedpath.go,
// exclusive.go and mirror.go; for undeclared data kept.go, keptlinks.go, deployedfiles.go and written.go; for other servers snapshot.go,
// send.go, receive.go and copies.go; then lost.go, leftover.go and accounts.go, conversion.go, secretfiles.go.
package appdata
