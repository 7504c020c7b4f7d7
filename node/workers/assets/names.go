package assets

import (
	"path"
	"regexp"
	"strings"

	"meshnode/node/portable/secrets/secretfile"
	"meshnode/node/traffic/dataplane/files"
)

// cutImmutableFolder returns the prefix of url that ends with a framework's folder for immutable files, if there is one.
func cutImmutableFolder(url string) (prefix string, ok bool) {
	for _, folder := range [...]string{"/_next/static/", "/_nuxt/", "/_app/immutable/", "/_astro/"} {
		if i := strings.Index(url, folder); i >= 0 {
			return url[:i+len(folder)], true
		}
	}
	return "", false
}

// hashPattern matches a possible hash before a name's extensions: eight base64url characters (Rollup), hex digits, or a long word. The
// first group is the separator, which is empty if the name starts with the hash.
var hashPattern = regexp.MustCompile(
	`(^|[-._~])([\w-]{8}|[0-9a-f]{5,64}|[0-9A-Za-z]{16,64})(?:\.(?:chunk|bundle|min|esm|module|entry))*\.\w+$`)

// hashLevel is the confidence that a file name contains a content hash.
type hashLevel int

const (
	noHash       hashLevel = iota
	possibleHash           // like admin-v2.js; one in a thousand Rollup hashes also looks like a word
	likelyHash
)

func rateHash(name string) hashLevel {
	found := hashPattern.FindStringSubmatch(path.Base(name))
	if found == nil {
		return noHash
	}
	var digits, upper, lower int
	for _, c := range found[2] {
		switch {
		case c >= '0' && c <= '9':
			digits++
		case c >= 'A' && c <= 'Z':
			upper++
		case c >= 'a' && c <= 'z':
			lower++
		}
	}
	size := len(found[2])
	// Digits alone suggest a date in a photo's name, but a hash in a script's name.
	isRandom := (digits > 0 && (upper+lower > 0 || files.IsPageCode(name))) ||
		(size == 8 && upper >= 2)
	switch {
	case isRandom && (found[1] != "" || size >= 16):
		return likelyHash
	case size == 8:
		return possibleHash
	}
	return noHash
}

func isMedia(name string) bool {
	switch strings.ToLower(path.Ext(name)) {
	case ".svg", ".png", ".apng", ".jpg", ".jpeg", ".gif", ".webp", ".avif", ".ico",
		".mp3", ".ogg", ".wav", ".mp4", ".webm", ".glb", ".json":
		return true
	}
	return false
}

// mayBePublic reports whether a path below a public folder may ever be served. Pages, documents and source maps never are.
func mayBePublic(rel string) bool {
	return (files.IsPageCode(rel) || isMedia(rel)) && !strings.Contains("/"+rel, "/.") &&
		!strings.HasSuffix(rel, "builds/latest.json") && // Nuxt detects new releases through this file
		!strings.HasSuffix(rel, ".map.json") && secretfile.ClassifyName(rel) != secretfile.Secret
}

// isAsset reports whether a public file is still served after its release is replaced, and whether it may be cached forever. configured
// means that the user listed its folder; bundled, that the folder has hashed page code (scripts, styles or fonts).
func isAsset(url string, configured, bundled bool) (asset, immutable bool) {
	if _, ok := cutImmutableFolder(url); ok {
		return true, true
	}
	level := rateHash(url)
	if files.IsPageCode(url) {
		return configured ||
			level == likelyHash ||
			(level == possibleHash && bundled), level == likelyHash
	}
	return level == likelyHash && (configured || bundled), true
}

// isHashed reports whether a URL stands for the same bytes in every release.
func isHashed(url string) bool {
	_, immutable := cutImmutableFolder(url)
	return immutable || rateHash(url) == likelyHash
}

// isWorthWaiting reports whether a request may wait for an asset list to load. The app's other paths must not be delayed.
func isWorthWaiting(url string) bool {
	return (mayBePublic(url) && isHashed(url)) ||
		(files.IsPageCode(url) && rateHash(url) != noHash)
}
