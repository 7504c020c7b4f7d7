package workers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// The worker prints 40 MB, and one answer of a server has at most 32 MiB.
func TestLogsSinceLeavesNothingOut(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	const count = 10_000
	script := filepath.Join(lab.AppDir(t), "talk.js")
	text := fmt.Sprintf(`let n = 0;
		setInterval(() => { for (let i = 0; i < (n < %d ? 50 : 1); i++) console.log(++n, 'y'.repeat(4000)); }, 20);`, count)
	if err := os.WriteFile(script, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	n := lab.New(t, 1).Cluster()[0]
	n.Must("start", "-i", "1", script)
	lab.Eventually(t, time.Minute, func() error {
		var last int
		_, _ = fmt.Sscan(n.Must("logs", "-raw", "-lines", "1").Out, &last) // 0 before the first line
		return suite.AtLeast(last, count)
	})
	all, shown := n.Must("logs", "-raw", "-since", "1h"), 0
	for line := range strings.Lines(all.Out) {
		if shown++; !strings.HasPrefix(line, fmt.Sprint(shown, " ")) {
			t.Fatalf("line %d is %.80q", shown, line)
		}
	}
	if shown < count || all.Err != "" {
		t.Errorf("%d of %d lines: %s", shown, count, all.Err)
	}
	if said := n.Must("logs", "-lines", fmt.Sprint(count)).Err; !strings.Contains(said, "may be missing") {
		t.Errorf("an answer that is cut says %q", said)
	}
}
