package foldername

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"
)

// plain is a name that is fit for a folder as it is.
var plain = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// Of other names the folder has what is plain of them, and a mark that no other name has. The name itself lies in it.
const (
	MarkSign  = "~"
	maxPlain  = 40 // bytes before the mark
	markBytes = 8
)

// Of is the name of an app's folder.
func Of(app string) string {
	if plain.MatchString(app) {
		return app
	}
	letters := strings.Map(func(r rune) rune {
		if r < 0x80 && plain.MatchString("a"+string(r)) {
			return r
		}
		return '-'
	}, app)
	sum := sha256.Sum256([]byte(app))
	return strings.TrimLeft(letters[:min(len(letters), maxPlain)], "-.") + MarkSign + hex.EncodeToString(sum[:markBytes])
}
