package api

import (
	"regexp"
	"strings"
)

// Word is a name as one types it into a shell, where it may hold blanks and worse. Commands that are shown to somebody hold it in this form.
func Word(name string) string {
	if name != "" && name[0] != '=' && !strings.ContainsFunc(name, func(r rune) bool { return r < 0x80 && !plainByte(byte(r)) }) {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

func plainByte(b byte) bool {
	return b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9' || strings.IndexByte("._-/:@%+,=", b) >= 0
}

var untaggedVersion = regexp.MustCompile(`^v.*[-.]\d{14}-([0-9a-f]{8})[0-9a-f]{4}`)

// ShortVersion returns only the commit of a version that has no tag.
func ShortVersion(version string) string { return untaggedVersion.ReplaceAllString(version, "$1") }
