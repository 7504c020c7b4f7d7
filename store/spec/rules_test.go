package spec

import (
	"testing"
)

// Header lines are normalized, and malformed ones or header injections are rejected.
func TestFields(t *testing.T) {
	for line, want := range map[string]string{"X-A: b: c ": "X-A: b: c", "X-A:": "X-A:", "+Link:</a>": "+Link: </a>", "X-A": "", "X A: b": "", "+X-A:": "", "X-A: b\r\nX: c": "", ": x": ""} {
		f, err := ParseHeaderRule(line)
		if got := f.String(); (err == nil && got != want) || (err == nil) != (want != "") {
			t.Errorf("%q: %q, %v, want %q", line, got, err, want)
		}
	}
}
