package api

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write what is instead of comparing it")

// listRoutes returns one line per operation: method and path, minimum role for remote callers, and name in the audit log.
func listRoutes(routes []Route) string {
	var out []string
	for _, r := range routes {
		out = append(out, r.String())
	}
	slices.Sort(out)
	return strings.Join(out, "\n") + "\n"
}

func TestOperations(t *testing.T) {
	f := newFake()
	got := listRoutes(f.operators()) + listRoutes(f.peers())
	const golden = "testdata/operations.txt"
	if *update {
		if err := os.WriteFile(golden, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), got); d != "" {
		t.Errorf("operations (-want +got):\n%s", d)
	}
}
