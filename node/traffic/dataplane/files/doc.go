// Package files serves a site's static files from the node, without involving a worker.
//
// It serves HTTP over socket pairs, so the HTTP engine can treat it as another worker. Files are read as the app's user (package rights),
// and symlinks are followed. Dotfiles other than .well-known, and files with secrets (package secretfile), are never served.
//
// A disk may hang. Folder.Peek never waits for the disk, and other calls delay only requests for the same site.
//
// Concurrency: Server, Folder and Page are safe for concurrent use.
//
// Errors: read errors become HTTP statuses.
//
// Read server.go, sendfile.go, folder.go (path resolution), content.go (ETags, media types), response.go, read.go (for memory), assets.go
// (files of other releases), imported.go (imported secrets), site.go (standalone server), listing.go and pages.go (error pages).
package files
