package spec

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxNameLength is the maximum length of an app or namespace name, in characters.
const MaxNameLength = 100

// plainNamePattern matches operator and host names.
var plainNamePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

const maxPlainName = 63

// ValidateName allows any app name, even with spaces or slashes, unless it has invisible characters or the CLI would misinterpret it.
func ValidateName(name string) error {
	if strings.EqualFold(name, "all") {
		return fmt.Errorf("name: %q stands for every app and cannot be the name of one", name)
	}
	return validateLabel("name", name)
}

func validateLabel(key, name string) error {
	switch {
	case name == "":
		return errors.New(key + ": missing")
	case !utf8.ValidString(name) || strings.ContainsFunc(name, isInvisible):
		return fmt.Errorf("%s: %q holds a character that cannot be seen", key, clip(name))
	case utf8.RuneCountInString(name) > MaxNameLength:
		return fmt.Errorf("%s: %q is longer than %d characters", key, clip(name), MaxNameLength)
	case strings.TrimSpace(name) != name:
		return fmt.Errorf("%s: %q begins or ends with a blank", key, clip(name))
	case name[0] == '-':
		return fmt.Errorf("%s: %q begins with a dash, as flags do", key, clip(name))
	case name == "." || name == "..":
		return fmt.Errorf("%s: %q stands for a folder", key, name)
	}
	return nil
}

// isInvisible reports whether r is unprintable. The zero-width joiner and non-joiner are exempt, because some languages need them.
func isInvisible(r rune) bool {
	const joiner, nonJoiner = '\u200d', '\u200c'
	return !unicode.IsPrint(r) && r != joiner && r != nonJoiner
}
