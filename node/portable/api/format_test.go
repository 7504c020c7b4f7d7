package api

import (
	"os/exec"
	"testing"
)

// An app name that is quoted for a suggested command passes through a shell unchanged.
func TestWord(t *testing.T) {
	for _, name := range []string{"api", "API Server", "x; echo no", "$(echo no)", "`echo no`", "it's", "a&b|c>d", "@acme/mail:1", "магазин", "店 1", "*", "~", "#1", "!x", `a\b"c`, "{a,b}", "-"} {
		out, err := exec.Command("sh", "-c", "printf %s "+ShellQuote(name)).Output()
		if err != nil || string(out) != name {
			t.Errorf("%q: %s gives %q, %v", name, ShellQuote(name), out, err)
		}
	}
	if got := ShellQuote("queue:mail"); got != "queue:mail" {
		t.Error(got)
	}
}
