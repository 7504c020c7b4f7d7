package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/gofrs/flock"
)

// BinariesVariable names a folder in which several test processes share the programs that they build. Its owner removes it.
const BinariesVariable = "E2E_BINARIES"

// ownBinaries is the folder of a test process that was given none.
var ownBinaries struct {
	once sync.Once
	dir  string
	err  error
}

func binariesDir() (string, error) {
	if dir := os.Getenv(BinariesVariable); dir != "" {
		return dir, nil
	}
	ownBinaries.once.Do(func() { ownBinaries.dir, ownBinaries.err = os.MkdirTemp("", "meshnode-e2e-") })
	return ownBinaries.dir, ownBinaries.err
}

// buildOnce returns the path of a variant of meshnode. The first caller of all processes builds it, and the others wait.
func buildOnce(t testing.TB, variant string, build func(path string) error) string {
	t.Helper()
	dir, err := binariesDir()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, variant, "meshnode")
	if _, err := os.Stat(path); err == nil {
		return path
	}
	lock := flock.New(filepath.Join(dir, variant+".lock"))
	if err := lock.Lock(); err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if _, err := os.Stat(path); err == nil {
		return path
	}
	// The file gets its name when it is complete, because callers look for it without the lock.
	if err := build(path + ".new"); err != nil {
		t.Fatalf("build meshnode (%s): %v", variant, err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	return path
}

// Binary builds the product once and returns its path.
func Binary(t testing.TB) string {
	t.Helper()
	return buildOnce(t, "current", func(path string) error {
		if err := dependOnSources(root(t)); err != nil {
			return err
		}
		return compile(root(t), path)
	})
}

// compile builds the program of a source tree.
func compile(source, path string, flags ...string) error {
	c := exec.Command("go", "build", "-trimpath", "-o", path)
	c.Args = append(append(c.Args, flags...), "./cmd/meshnode")
	c.Dir, c.Env = source, append(os.Environ(), "CGO_ENABLED=0")
	return runQuietly(c)
}

// runQuietly runs a command, and returns its output only as part of an error.
func runQuietly(c *exec.Cmd) error {
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", c, err, out)
	}
	return nil
}

// Cleanup removes the binaries that belong to this process; call it at the end of TestMain.
func Cleanup() {
	if ownBinaries.dir != "" {
		os.RemoveAll(ownBinaries.dir)
	}
}
