package http2

import (
	"os/exec"
	"testing"
)

// needClients skips a test unless the named clients are installed.
func needClients(t *testing.T, names ...string) {
	t.Helper()
	clients := map[string]struct{ check, packages string }{
		"chromium": {"command -v chromium", "chromium"},
		"curl":     {"command -v curl", "curl"},
		"java":     {"command -v javac", "default-jdk-headless"},
		"nghttp":   {"command -v nghttp && command -v h2load", "nghttp2-client"},
		"node":     {"command -v node", "nodejs"},
		"openssl":  {"command -v openssl", "openssl"},
		// Debian's httpx only recommends h2, and has no HTTP/2 without it.
		"httpx": {"/usr/bin/python3 -c 'import httpx, h2'", "python3-httpx python3-h2"},
	}
	for _, name := range names {
		client, known := clients[name]
		if !known {
			t.Fatalf("there is no check for the client %s", name)
		}
		if out, err := exec.CommandContext(t.Context(), "sh", "-c", client.check).CombinedOutput(); err != nil {
			t.Skipf("needs %s: apt-get install %s\n%s", name, client.packages, out)
		}
	}
}
