package cache

import (
	"crypto/sha256"
	"encoding/binary"
)

// Tag is the hash of a name by which pages are purged. The preload of Node.js workers computes the same.
type Tag uint64

// Graceful is set in the tag of a purge that lets a worker serve stale pages for a while. For the store, both kinds end a page.
const Graceful Tag = 1

// TagOf returns the tag of a name in Cache-Tag, or of one that Next.js uses.
func TagOf(name string) Tag {
	sum := sha256.Sum256([]byte(name))
	return Tag(binary.BigEndian.Uint64(sum[:])) &^ Graceful
}

// PathTag returns the tag of the pages at a path. It is the one of Next.js, so that one purge reaches its caches too.
func PathTag(path string) Tag { return TagOf("_N_T_" + path) }

// EverythingTag returns the tag that all pages have.
func EverythingTag() Tag { return TagOf("meshnode:everything") }

// Purges tells what has been purged of one site, on any server. No method blocks.
type Purges interface {
	// Version grows with each purge.
	Version() int64
	// HasPurged reports whether one of the tags was purged after a version.
	HasPurged(tags []Tag, since int64) bool
	// CatchUp returns nil unless this server may have missed a purge. The channel is closed within a second or so.
	CatchUp() <-chan struct{}
	// Purge takes effect soon, on all servers.
	Purge(tag Tag)
}
