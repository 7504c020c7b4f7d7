package binaries

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"

	"github.com/gofrs/flock"
)

// FolderVariable names a folder in which several test processes share what they build. The process that made it removes it.
const FolderVariable = "E2E_BINARIES"

// ownFolder is used by a process that was given no folder.
var ownFolder struct {
	once sync.Once
	path string
	err  error
}

// Folder returns the folder that holds the binaries.
func Folder() (string, error) {
	if dir := os.Getenv(FolderVariable); dir != "" {
		return dir, nil
	}
	ownFolder.once.Do(func() { ownFolder.path, ownFolder.err = os.MkdirTemp("", "meshnode-e2e-") })
	return ownFolder.path, ownFolder.err
}

// Cleanup removes the folder if this process made it.
func Cleanup() {
	if ownFolder.path != "" {
		os.RemoveAll(ownFolder.path)
	}
}

// BuildNode returns the path of meshnode, built from the module at root.
func BuildNode(root string) (string, error) {
	return buildOnce("node/meshnode", func(path string) error {
		if err := dependOnSources(root); err != nil {
			return err
		}
		return compile(root, path, "./cmd/meshnode")
	})
}

// BuildClient returns the path of the client-only program (the one for macOS), built for Linux.
func BuildClient(root string) (string, error) {
	return buildOnce("client/meshnode", func(path string) error { return compile(root, path, "-tags=client", "./cmd/meshnode") })
}

// BuildProgram returns the path of the tests' Go program.
func BuildProgram(root string) (string, error) {
	return buildOnce("program/program", func(path string) error { return compile(root, path, "./e2e/apps/program") })
}

// buildOnce returns the path of a binary. The first caller in any process builds it, and the others wait.
func buildOnce(name string, build func(path string) error) (string, error) {
	dir, err := Folder()
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	lock := flock.New(filepath.Dir(path) + ".lock")
	if err := lock.Lock(); err != nil {
		return "", err
	}
	defer lock.Close()
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	// The file gets its name when it is complete, because callers look for it without the lock.
	if err := build(path + ".new"); err != nil {
		return "", fmt.Errorf("build %s: %w", name, err)
	}
	return path, os.Rename(path+".new", path)
}

// compile builds a static program of a source tree.
func compile(source, path string, args ...string) error {
	c := exec.Command("go", slices.Concat([]string{"build", "-trimpath", "-o", path}, args)...)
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
