package api

import "strings"

// ShellQuote quotes a name for use in a shell command shown to users, if necessary. zsh would expand an unquoted leading "=".
func ShellQuote(name string) string {
	if name != "" &&
		name[0] != '=' &&
		!strings.ContainsFunc(name, func(r rune) bool { return r < 0x80 && !isShellSafe(byte(r)) }) {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

func isShellSafe(b byte) bool {
	return (b >= 'a' && b <= 'z') ||
		(b >= 'A' && b <= 'Z') ||
		(b >= '0' && b <= '9') ||
		strings.IndexByte("._-/:@%+,=", b) >= 0
}
