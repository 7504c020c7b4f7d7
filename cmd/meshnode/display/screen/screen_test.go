package screen

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestShown(t *testing.T) {
	for in, want := range map[string][2]string{
		"plain é 漢字 \u00a0 👩\u200d💻": {"plain é 漢字 \u00a0 👩\u200d💻", "plain é 漢字 \u00a0 👩\u200d💻"},
		"\x1b[31mred\x1b[0m":         {"red", "\x1b[31mred\x1b[0m"},
		"a\x1b]0;TITLE\x07b\x1b[2Jc": {"a?]0;TITLE?b?[2Jc", "a?]0;TITLE?b?[2Jc"},
		"\x1b\x1b[0m[2J":             {"?[2J", "?\x1b[0m[2J"},
		"\u009b2J\u009d0;x\u009c":    {"?2J?0;x?", "?2J?0;x?"},
		"ok\rfake":                   {"ok?fake", "ok?fake"},
		"\u202egnp.exe \u2066x":      {"?gnp.exe ?x", "?gnp.exe ?x"},
		"two\nlines":                 {"two?lines", "two?lines"},
		"\xff\xfe":                   {"\ufffd", "\ufffd"},
		"\x1b[38;5;1mx\x1b[?25l":     {"x?[?25l", "\x1b[38;5;1mx?[?25l"},
	} {
		if got := [2]string{Line(in), ColouredLine(in)}; got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
	if got := Text("a\tb\n\x1b[2Jc\r\n"); got != "a\tb\n?[2Jc?\n" {
		t.Errorf("%q", got)
	}
	if got := ColouredLine("a\tline of Windows\r"); got != "a\tline of Windows" {
		t.Errorf("%q", got)
	}
}

var sgr = regexp.MustCompile("\x1b\\[[0-9;:]*m")

// Sanitized text has no control characters except colours where allowed, and sanitized JSON decodes to the original.
func FuzzShown(f *testing.F) {
	for _, seed := range []string{"", "a", "\x1b[31m\x1b[2J", "\x1b]0;x\x07", "\x1b\x1b[0m]0;", "\u009b", "\u202e", "\r\n\t", "\xff\x1b", "\x1bP\x1b[0m", "\U000e0001"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for what, got := range map[string]string{"line": Line(text), "text": strings.NewReplacer("\n", "", "\t", "").Replace(Text(text)),
			"coloured": strings.ReplaceAll(sgr.ReplaceAllString(ColouredLine(text), ""), "\t", ""),
			"drawn":    strings.NewReplacer("\n", "", "\t", "").Replace(sgr.ReplaceAllString(ColouredText(text), ""))} {
			for _, r := range got {
				if r < ' ' ||
					(r >= 0x7f && r < 0xa0) ||
					(r >= 0x202a && r <= 0x202e) ||
					(r >= 0x2066 && r <= 0x2069) ||
					r == 0x2028 {
					t.Errorf("%s: %q from %q", what, got, text)
				}
			}
		}
		if !utf8.ValidString(text) {
			return
		}
		encoded, err := json.Marshal(text)
		if err != nil {
			t.Fatal(err)
		}
		var back string
		safe := JSON(encoded)
		if err := json.Unmarshal(safe, &back); err != nil || back != text || Line(string(safe)) != string(safe) {
			t.Errorf("%q: %s, %v", text, safe, err)
		}
	})
}
