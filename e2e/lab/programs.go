package lab

import (
	"errors"
	"testing"

	"meshnode/e2e/lab/binaries"
)

// Binary builds the product once and returns its path.
func Binary(t testing.TB) string {
	t.Helper()
	return mustBuild(t, binaries.BuildNode)
}

// PortableClient builds the client-only program (the one for macOS) for Linux, once, and returns its path.
func PortableClient(t testing.TB) string {
	t.Helper()
	return mustBuild(t, binaries.BuildClient)
}

// Release builds the binary of a released commit out of the repository's history, once. It skips the test where there is no such
// history: in a shallow clone, or in a folder that is no clone.
func Release(t testing.TB, commit string) string {
	t.Helper()
	return mustBuild(t, func(root string) (string, error) { return binaries.BuildRelease(root, commit) })
}

func mustBuild(t testing.TB, build func(root string) (string, error)) string {
	t.Helper()
	path, err := build(root(t))
	if errors.Is(err, binaries.ErrNoHistory) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Cleanup removes the binaries that belong to this process; call it at the end of TestMain.
func Cleanup() { binaries.Cleanup() }

var usesPortableClient bool

// UsePortableClient makes Node.Run use PortableClient. Call it in TestMain.
func UsePortableClient() { usesPortableClient = true }

func cliBinary(t testing.TB) string {
	t.Helper()
	if usesPortableClient {
		return PortableClient(t)
	}
	return Binary(t)
}
