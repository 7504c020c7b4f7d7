// Package files answers requests with the files of a site: the ones that its app would serve with a library, and the node serves without waking a worker.
//
// It speaks HTTP on connections that it makes itself, so that an engine for requests has it as one more worker. Files are read with the rights of the app's user
// (package rights), links are followed. Names that begin with a dot are not served, but for .well-known, nor are files with secrets (package secretfile).
//
// A disk may hang. Folder.Look never waits for it, the rest is called by goroutines that only requests for the same site wait for.
//
// Concurrency: all methods of Server, Folder and Page may be called by several goroutines.
//
// Errors: what cannot be read is answered with a status.
//
// Files in reading order: server.go (for an engine), folder.go (which file a path means), content.go (what is known of its bytes),
// answer.go, assets.go (files of other releases), imported.go (files that app files take secrets from),
// site.go (a server of its own), listing.go, pages.go (single files).
package files
