// Package bundle packs an app's folder into a bundle of content-addressed chunks, and unpacks a bundle into a folder.
//
// File contents are concatenated and split at content-defined boundaries, so an edit changes only nearby chunks. A chunk's name is its
// SHA-256. The index lists the files and their chunks, and is itself chunked. The root is one more chunk that lists the index chunks, so
// its name identifies and verifies the whole bundle. Package node/workers/delivery transfers bundles; its design has the rationale.
//
// Concurrency: a ChunkStore is safe for concurrent use, also by several read-only processes. Unpack calls must not share a folder.
//
// Errors: a missing or corrupt chunk yields a *MissingError and can be fetched again. All other errors are for the operator.
//
// Read chunk.go and index.go (format), ignore.go, walk.go, secrets.go, contents.go and pack.go (packing), segments.go and stamp.go (cache
// for large folders), store.go (chunks on disk), unpack.go, reuse.go and manifest.go (unpacking), then native.go and copynode.go.
package bundle
