package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/cmd/meshnode/servers/setup/system"
)

func TestDNFGetsItsNewestStream(t *testing.T) {
	if system.LookPath("dnf") != "" {
		t.Skip("needs a machine without the real dnf")
	}
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	const script = "#!/bin/sh\ncase $* in *:24) exit 1; esac; echo $* >>$0.log"
	if err := os.WriteFile(filepath.Join(dir, "dnf"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	err := Machine{}.installWithDNF(t.Context(), []string{"nodejs"})
	calls, _ := os.ReadFile(filepath.Join(dir, "dnf.log"))
	if err != nil || !strings.HasPrefix(string(calls), "module enable -y nodejs:22\ninstall ") {
		t.Errorf("got %q, %v", calls, err)
	}
}
