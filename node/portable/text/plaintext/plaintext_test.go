package plaintext

import "testing"

func TestOf(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "a": "a", "ab": "ab", "ü\n": "ü\n", "\xef\xbb\xbfab": "ab",
		"\xff\xfea\x00\xfc\x00": "aü", "\xfe\xff\x00a\x00\xfc": "aü", "a\x00\xfc\x00": "aü", "\x00a\x00\xfc": "aü", "\xff\xfe\x3d\xd8\x00\xde": "😀", "\xff\xfea": "\xff\xfea",
	} {
		if got := string(ToUTF8([]byte(text))); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
