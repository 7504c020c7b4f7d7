package files

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A page is available immediately, follows changes to its file, and does not block if the file becomes a FIFO.
func TestPage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "down.html")
	if err := os.WriteFile(path, []byte("closed"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := NewPage(path, nil)
	defer p.Close()
	if got := string(p.Read()); got != "closed" {
		t.Errorf("%q", got)
	}
	waitForText := func(want string) {
		t.Helper()
		for end := time.Now().Add(10 * time.Second); string(p.Read()) != want; {
			if time.Now().After(end) {
				t.Fatalf("%q, want %q", p.Read(), want)
			}
		}
	}
	if err := os.WriteFile(path, []byte("until noon"), 0o600); err != nil {
		t.Fatal(err)
	}
	waitForText("until noon")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	waitForText("")
	if !p.Is(path, nil) || p.Is(path+"x", nil) || (*Page)(nil).Is(path, nil) {
		t.Error("it does not know itself")
	}
}
