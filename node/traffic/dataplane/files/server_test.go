package files

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFiles(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{"index.html": "first", "a b.txt": "0123456789", "docs/index.html": "docs", ".env": "secret", ".well-known/x": "known", "empty/x": "",
		"data.json": `{"apps":[]}`, "shop.json": `{"apps":[{"script":"a.js","secret_env":{"A":"b"}}]}`, "ecosystem.config.js": "", "prod.env": "A=b", "own.pem": "-----BEGIN PRIVATE KEY-----", "ca.pem": "-----BEGIN CERTIFICATE-----"} {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(unix.Mkfifo(filepath.Join(root, "pipe"), 0o600), os.Symlink("docs", filepath.Join(root, "current"))); err != nil {
		t.Fatal(err)
	}
	folder := NewFolder(root, nil)
	s := New()
	defer s.Close()
	fd, err := s.Connect(Source{Folder: folder})
	if err != nil {
		t.Fatal(err)
	}
	f := os.NewFile(uintptr(fd), "client")
	c, err := net.FileConn(f)
	f.Close()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	r := bufio.NewReader(c)
	for _, v := range []struct {
		path, header, want string
		status             int
		exists             bool
	}{
		{"/", "", "first", 200, true},
		{"/a%20b.txt?q", "", "0123456789", 200, true},
		{"/a%20b.txt", "Range: bytes=2-4\r\n", "234", 206, true},
		{"/docs/", "", "docs", 200, true},
		{"/docs", "", "", 301, true},
		{"/.well-known/x", "", "known", 200, true},
		{"/.env", "", "404 page not found\n", 404, false},
		{"/x/../.env", "", "404 page not found\n", 404, false},
		{"/%2e%2e/%2e%2e/etc/passwd", "", "404 page not found\n", 404, false},
		{"/empty", "", "404 page not found\n", 404, false},
		{"/current/", "", "docs", 200, true},
		{"/pipe", "", "404 page not found\n", 404, false},
		{"/data.json", "", `{"apps":[]}`, 200, true},
		{"/ca.pem", "", "-----BEGIN CERTIFICATE-----", 200, true},
		{"/own.pem", "", "404 page not found\n", 404, true},
		{"/shop.json", "", "404 page not found\n", 404, true},
		{"/%65cosystem.config.js", "", "404 page not found\n", 404, false},
		{"/prod.env", "", "404 page not found\n", 404, false},
		{"/docs/%00", "", "404 page not found\n", 404, false},
	} {
		path := v.path
		if path == "/a%20b.txt?q" {
			path = "/a%20b.txt"
		}
		if got := folder.Find(path); got != v.exists {
			t.Errorf("%s: there is a file: %v", v.path, got)
		}
		if got, sure := folder.Peek(path); got != v.exists && sure {
			t.Errorf("%s: by the kernel's memory there is a file: %v", v.path, got)
		}
		if _, err := io.WriteString(c, "GET "+v.path+" HTTP/1.1\r\nHost: a\r\n"+v.header+"\r\n"); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(resp.Body); resp.StatusCode != v.status || string(b) != v.want || err != nil {
			t.Errorf("%s: %d %q %v", v.path, resp.StatusCode, b, err)
		}
	}
}
