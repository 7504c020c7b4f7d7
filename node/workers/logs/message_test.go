package logs

import "testing"

func TestMessageOfSeveralLines(t *testing.T) {
	tail := []string{"TypeError: ====", "Missing variables:", "    KEY: required", "====", "    at check (/app/node_modules/a/b.js:1:1)",
		"    at main (/app/server.js:1:1)", "    at node:internal/main:1:1"}
	headline, shown := Headline(tail), DropForeignFrames(tail)
	if headline != "TypeError: Missing variables: KEY: required" || len(shown) != 5 || shown[4] != tail[5] {
		t.Errorf("%q, %q", headline, shown)
	}
}
