package assets

import (
	"path"
	"regexp"
	"strings"

	"meshnode/node/dataplane/files"
	"meshnode/node/secrets/secretfile"
)

// cutImmutableFolder returns a URL up to the end of a folder in which a framework has only files that never change.
func cutImmutableFolder(url string) (prefix string, ok bool) {
	for _, folder := range [...]string{"/_next/static/", "/_nuxt/", "/_app/immutable/", "/_astro/"} {
		if i := strings.Index(url, folder); i >= 0 {
			return url[:i+len(folder)], true
		}
	}
	return "", false
}

// hashPattern finds what may be a hash before the endings of a name: eight characters of base64url as Rollup writes them, hexadecimal
// digits, or a long word. The first group is the separator, which a name that is only a hash lacks.
var hashPattern = regexp.MustCompile(
	`(^|[-._~])([\w-]{8}|[0-9a-f]{5,64}|[0-9A-Za-z]{16,64})(?:\.(?:chunk|bundle|min|esm|module|entry))*\.\w+$`)

// hashLevel says how sure it is that a name holds a hash.
type hashLevel int

const (
	noHash       hashLevel = iota
	possibleHash           // like admin-v2.js. One of a thousand hashes of Rollup looks like a word too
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
	// Digits alone are the date of a photo, but hardly that of a script.
	isRandom := digits > 0 && (upper+lower > 0 || files.IsPageCode(name)) || size == 8 && upper >= 2
	switch {
	case isRandom && (found[1] != "" || size >= 16):
		return likelyHash
	case size == 8:
		return possibleHash
	}
	return noHash
}

// isMedia reports whether a name is that of an image, a sound, a video or data that a bundler may have emitted.
func isMedia(name string) bool {
	switch strings.ToLower(path.Ext(name)) {
	case ".svg", ".png", ".apng", ".jpg", ".jpeg", ".gif", ".webp", ".avif", ".ico",
		".mp3", ".ogg", ".wav", ".mp4", ".webm", ".glb", ".json":
		return true
	}
	return false
}

// mayBePublic reports whether a path below a public folder may ever be served. Pages, documents and source maps never are.
func mayBePublic(inside string) bool {
	return (files.IsPageCode(inside) || isMedia(inside)) && !strings.Contains("/"+inside, "/.") &&
		!strings.HasSuffix(inside, "builds/latest.json") && // Nuxt finds a new release by it
		!strings.HasSuffix(inside, ".map.json") && secretfile.Named(inside) != secretfile.Secret
}

// isAsset decides by its URL whether a public file outlasts its release. named says that the user has named its folder, and bundled
// that this folder holds a hashed script or style.
func isAsset(url string, named, bundled bool) (asset, immutable bool) {
	if _, ok := cutImmutableFolder(url); ok {
		return true, true
	}
	level := rateHash(url)
	if files.IsPageCode(url) {
		return named || level == likelyHash || level == possibleHash && bundled, level == likelyHash
	}
	return level == likelyHash && (named || bundled), true
}

// isHashed reports whether a URL stands for the same bytes in every release.
func isHashed(url string) bool {
	_, immutable := cutImmutableFolder(url)
	return immutable || rateHash(url) == likelyHash
}

// isWorthWaiting reports whether a request may wait for a manifest. Other paths of the app must not be delayed.
func isWorthWaiting(url string) bool {
	return mayBePublic(url) && isHashed(url) || files.IsPageCode(url) && rateHash(url) != noHash
}
