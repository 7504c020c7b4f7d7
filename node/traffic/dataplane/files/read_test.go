package files

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"meshnode/node/host/rights"
)

// newPeekedFolder has a public page, files that must stay private, and a function that peeks as soon as the folder's caches allow.
func newPeekedFolder(t *testing.T, user *rights.User) (d *Folder, peek func(path string) (Copy, bool)) {
	t.Helper()
	root := t.TempDir()
	for name, text := range map[string]string{"page.html": "<p>hello</p>", "large.txt": strings.Repeat("x", 101), ".env": "A=b",
		"copy.jpg": `{"apps":[{"script":"a.js","secret_env":{"A":"b"}}]}`, "users.jpg": "ann:{PLAIN}secret", "own.txt": "private"} {
		err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, err := range []error{os.Chmod(filepath.Dir(root), 0o755), os.Chmod(root, 0o755), os.Chmod(filepath.Join(root, "own.txt"), 0o600),
		os.Symlink("own.txt", filepath.Join(root, "link.txt"))} {
		if err != nil {
			t.Fatal(err)
		}
	}
	d = NewFolder(root, user)
	return d, func(path string) (c Copy, ok bool) {
		for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); {
			_, _ = d.Read("/page.html", "", 100) // its failure shows below
			c, ok = d.PeekFile(path, make([]byte, 100))
			if _, isStillWarm := d.PeekFile("/page.html", make([]byte, 100)); isStillWarm {
				return c, ok
			}
		}
		t.Skip("needs Linux 6.5, and a temporary folder on ext4, XFS or Btrfs")
		return c, ok
	}
}

func TestPeekedFileIsTheOneThatIsRead(t *testing.T) {
	d, peek := newPeekedFolder(t, nil)
	got, _ := peek("/page.html")
	want, err := d.Read("/page.html", "", 100)
	if err != nil || string(got.Body) != "<p>hello</p>" || !reflect.DeepEqual(got.Header, want.Header) {
		t.Errorf("got %q with %v, want %v: %v", got.Body, got.Header, want.Header, err)
	}
}

func TestPeekGivesNoPrivateFile(t *testing.T) {
	paths := []string{"/.env", "/copy.jpg", "/users.jpg", "/link.txt", "/large.txt", "/", "/missing.txt", "/%zz"}
	var user *rights.User
	if os.Getuid() == 0 {
		user, paths = &rights.User{UID: 65534, GID: 65534}, append(paths, "/own.txt")
	}
	_, peek := newPeekedFolder(t, user)
	for _, path := range paths {
		if c, ok := peek(path); ok {
			t.Errorf("%s: got %q", path, c.Body)
		}
	}
}
