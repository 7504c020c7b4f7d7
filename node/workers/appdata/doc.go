// Package appdata keeps what an app has written from one release to the next. Package datascan finds it.
//
// A shared path outlasts releases: its data lives at its home in the project's shared folder, and each release folder has a symlink to it.
// A hand-over passes shared paths from one release folder to the next. See DESIGN.md.
//
// Concurrency: Store and its parts are safe for concurrent use.
//
// Errors: a failed hand-over can be repeated.
//
// Read store.go, and then one of its parts:
//   - Layout: layout.go, bundles.go, lost.go, disks.go and secretfiles.go.
//   - Accounts: accounts.go, sharedowner.go and conversion.go.
//   - Handovers: handover.go, usage.go, releasepath.go, sharedpath.go and mirror.go; for undeclared files scans.go, started.go, kept.go,
//     keptlinks.go, deployedfiles.go and leftover.go.
//   - Inventory: written.go, local.go, kinds.go, contested.go, exclusive.go and receipts.go.
//   - Transfers: snapshot.go, send.go, receive.go and copies.go.
package appdata
