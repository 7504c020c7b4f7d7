package supervisor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyProgramsThatNameTheirNumberMayReadIt(t *testing.T) {
	for text, want := range map[string]bool{
		"process.env.PORT; rpm_id":                             false,
		"process.env.NODE_APP_INSTANCE":                        true,
		"process.env.pm_id":                                    true,
		strings.Repeat(" ", 256<<10-5) + "NODE_APP_INSTANCE\n": true,
	} {
		dir := t.TempDir()
		script := filepath.Join(dir, "server.js")
		if err := os.WriteFile(script, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, cwd := range []string{dir, t.TempDir()} {
			if got := mentionsNumber(Spec{Dir: cwd, Command: []string{"node", script}}, func() bool { return false }); got != want {
				t.Errorf("%q: %t", strings.TrimSpace(text), got)
			}
		}
	}
}
