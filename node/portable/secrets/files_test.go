package secrets

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"meshnode/store/spec"
)

func TestSecretFileKeepsEveryByte(t *testing.T) {
	for _, content := range []string{"", "A=1\r\n", "\x00\xff", spec.Masked, spec.SealedPrefix + "x", "${A}", encodedPrefix + "QQ=="} {
		value := EncodeFile([]byte(content))
		_, files := SplitFiles([]string{"file:key=" + value})

		isValue := utf8.ValidString(value) &&
			!strings.ContainsRune(value, 0) &&
			value != spec.Masked &&
			!spec.IsPlaceholder(value)
		if files["key"] != content || !isValue {
			t.Errorf("%q is stored as %q, and read as %q", content, value, files["key"])
		}
	}
}

func TestKeysInAnySecretFileAreHidden(t *testing.T) {
	const line, password = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASC", "made-up-word"
	hidden := ListHidden(nil, []string{"file:a=-----BEGIN KEY-----\n" + line + "\n",
		`file:b={"host": "db.test", "password": "` + password + `"}`})
	if !slices.Contains(hidden, line) || !slices.Contains(hidden, password) || slices.Contains(hidden, "db.test") {
		t.Errorf("got %q", hidden)
	}
}
