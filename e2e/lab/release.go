package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Release builds the binary of a released commit out of the repository's history, once. It skips the test where there is no such
// history: in a shallow clone, or in a folder that is no clone.
func Release(t testing.TB, commit string) string {
	t.Helper()
	home := root(t)
	if out, err := exec.Command("git", "-C", home, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("there is no commit %s here to build the former release from: %v: %s", commit, err, out)
	}
	return buildOnce(t, commit, func(path string) error { return buildRelease(home, commit, path) })
}

// buildRelease builds in a folder that is removed again. With -trimpath the compiler's cache knows the packages at the next time,
// wherever that folder is.
func buildRelease(home, commit, path string) error {
	source, err := os.MkdirTemp("", "meshnode-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(source)
	tree := filepath.Join(source, "tree.tar")
	if err := runQuietly(exec.Command("git", "-C", home, "archive", "--format=tar", "-o", tree, commit)); err != nil {
		return err
	}
	if err := runQuietly(exec.Command("tar", "-xf", tree, "-C", source)); err != nil {
		return err
	}
	if err := useApprovedRaft(home, source); err != nil {
		return err
	}
	// Releases that were written for the other Raft bridge only the metrics that this tag sends to hashicorp/go-metrics.
	return compile(source, path, "-tags=hashicorpmetrics", "-mod=readonly")
}

// useApprovedRaft gives a source tree the Raft of the current one, with what it needs. The first releases name a version that is not
// approved and must not be fetched. "go mod edit" fetches nothing.
func useApprovedRaft(home, source string) error {
	list := exec.Command("go", "list", "-m", "-f",
		"{{with .Replace}}-replace={{$.Path}}={{.Path}}@{{.Version}}{{else}}-require={{.Path}}@{{.Version}}{{end}}",
		"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2", "github.com/hashicorp/go-metrics")
	list.Dir = home
	changes, err := list.Output()
	if err != nil {
		return fmt.Errorf("%s: %w", list, err)
	}
	edit := exec.Command("go", slices.Concat([]string{"mod", "edit"}, strings.Fields(string(changes)), []string{filepath.Join(source, "go.mod")})...)
	if err := runQuietly(edit); err != nil {
		return err
	}
	var sums []byte
	for _, dir := range []string{source, home} {
		raw, err := os.ReadFile(filepath.Join(dir, "go.sum"))
		if err != nil {
			return err
		}
		sums = append(sums, raw...)
	}
	return os.WriteFile(filepath.Join(source, "go.sum"), sums, 0o644)
}
