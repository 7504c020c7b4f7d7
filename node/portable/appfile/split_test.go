package appfile

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// An args string is split exactly as PM2 7.0.4 splits it.
func TestWordsOfPM2(t *testing.T) {
	for line, want := range map[string][]string{
		`a b`: {"a", "b"}, `--a="b c" --d='e' 'f g' "h"`: {`--a="b c"`, "--d='e'", "f g", "h"}, `C:\x \d+`: {`C:\x`, `\d+`}, `don't x`: {"don't", "x"},
		`a "" b`: {"a", "b"}, `ab"c d" x=y`: {`ab"c`, `d"`, "x=y"}, `{}`: {"{}"}, `--json={"a":1}`: {`--json={"a":1}`}, `"a b"c d`: {"a b", "c", "d"},
		`--x "a \"q\" b"`: {"--x", `a \`, `q\"`, `b"`}, "  ": nil, "a\n\tb": {"a", "b"}, `'`: {"'"}, `="a b"`: {`="a`, `b"`},
	} {
		if d := cmp.Diff(want, words(line)); d != "" {
			t.Errorf("%s (-want +got):\n%s", line, d)
		}
	}
}
