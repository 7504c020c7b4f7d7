package project

import (
	"path/filepath"
	"slices"
	"strings"
)

// maxDeclined limits the remembered answers. The oldest go first, and are asked for again.
const maxDeclined = 1024

// Declined is the path of a cache file with the digests of the values that the operator has chosen not to deploy. It may be empty.
type Declined string

// FindDeclined returns the file of a user's cache.
func FindDeclined(cache string) Declined {
	if !filepath.IsAbs(cache) {
		return ""
	}
	return Declined(filepath.Join(cache, "meshnode", "declined"))
}

func (d Declined) list() []string { return strings.Fields(ReadText("/", string(d))) }

// Has reports whether the value has been declined.
func (d Declined) Has(digest string) bool { return slices.Contains(d.list(), digest) }

// Add remembers an answer, if there is a cache.
func (d Declined) Add(digest string) {
	all := append(d.list(), digest)
	writeCacheFile(string(d), strings.Join(all[max(len(all)-maxDeclined, 0):], "\n"))
}
