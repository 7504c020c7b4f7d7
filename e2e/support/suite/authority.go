package suite

import (
	"bytes"
	"fmt"
	"go/build"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// Authority is a CA for tests that runs on a host of its own.
type Authority struct {
	mu   sync.Mutex
	Text bytes.Buffer
}

// Write implements io.Writer.
func (a *Authority) Write(b []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.Text.Write(b)
}

// CountLogged returns how often the CA has logged text.
func (a *Authority) CountLogged(text string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Count(a.Text.String(), text)
}

// StartAuthority starts a CA on a host. Its certificates are valid for the given time.
func StartAuthority(t *testing.T, h *lab.Host, sites map[string]string, validity time.Duration) (*Authority, string) {
	t.Helper()
	program, err := exec.LookPath("pebble")
	if err != nil {
		program, err = exec.LookPath(filepath.Join(build.Default.GOPATH, "bin", "pebble"))
	}
	if err != nil {
		t.Skip("needs a CA for tests: go install github.com/letsencrypt/pebble/v2/cmd/pebble@v2.10.3")
	}
	hosts, err := os.OpenFile(filepath.Join(filepath.Dir(h.ResolvConf()), "hosts"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer hosts.Close()
	for site, ip := range sites {
		fmt.Fprintf(hosts, "%s %s\n", ip, site)
	}
	dir := t.TempDir()
	lab.SelfSigned(t, dir, h.Name)
	config := `{"pebble": {"listenAddress": "0.0.0.0:14000", "managementListenAddress": "127.0.0.1:15000", "certificate": "cert.pem", "privateKey": "key.pem", "httpPort": 80, "tlsPort": 443,
		"retryAfter": {"authz": 1, "order": 1}, "profiles": {"default": {"validityPeriod": ` + fmt.Sprint(int(validity.Seconds())) + `}}}}`
	if err := os.WriteFile(filepath.Join(dir, "config.json"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	a := &Authority{}
	c := h.Command(program, "-config", "config.json", "-strict")
	c.Dir, c.Stdout, c.Stderr, c.Env = dir, a, a, append(os.Environ(), "PEBBLE_WFE_NONCEREJECT=5", "PEBBLE_AUTHZREUSE=0")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Process.Kill(); _ = c.Wait() })
	return a, filepath.Join(dir, "cert.pem")
}
