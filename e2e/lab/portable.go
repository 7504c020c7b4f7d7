package lab

import "testing"

var portableVerbs bool

// PortableClient builds the program for macOS as it runs on Linux, once.
func PortableClient(t testing.TB) string {
	t.Helper()
	return buildOnce(t, "client", func(path string) error { return compile(root(t), path, "-tags=client") })
}

// UsePortableClient has Node.Run use that program. Call it in TestMain.
func UsePortableClient() { portableVerbs = true }

func programForVerbs(t testing.TB) string {
	t.Helper()
	if portableVerbs {
		return PortableClient(t)
	}
	return Binary(t)
}
