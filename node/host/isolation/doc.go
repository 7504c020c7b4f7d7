// Package isolation gives each project its own Linux user, and denies these users access to the rest of the node's data folder. An app
// whose user cannot be prepared must not start, because it would run as root.
//
// Concurrency: a Manager is safe for concurrent use. Its methods may block on the disk.
//
// Read manager.go, users.go, datafolder.go, limits.go, then single.go (converting one project).
package isolation
