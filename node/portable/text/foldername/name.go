package foldername

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"
)

// safeName matches names that can be used as folder names unchanged.
var safeName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// Any other name becomes a sanitized prefix, HashSeparator and a hash. A caller that needs the name back stores it inside the folder.
const (
	HashSeparator  = "~"
	maxPrefixBytes = 40
	hashBytes      = 8
)

// Of returns the folder name for an app or project name.
func Of(name string) string {
	if safeName.MatchString(name) {
		return name
	}
	sanitized := strings.Map(func(r rune) rune {
		if r < 0x80 && safeName.MatchString("a"+string(r)) {
			return r
		}
		return '-'
	}, name)
	sum := sha256.Sum256([]byte(name))
	return strings.TrimLeft(sanitized[:min(len(sanitized), maxPrefixBytes)], "-.") + HashSeparator + hex.EncodeToString(sum[:hashBytes])
}
