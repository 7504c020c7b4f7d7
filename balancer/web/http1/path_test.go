package http1

import (
	"net/url"
	"path"
	"strings"
	"testing"
)

func TestPlain(t *testing.T) {
	for in, want := range map[string]string{
		"/": "/", "/admin": "/admin", "/admin/": "/admin/", "/%61dmin": "/admin", "/x/../admin": "/admin", "//admin": "/admin", "/./admin/.": "/admin/", "/admin/..": "/",
		"/a/b/../../c/": "/c/", "/..": "/", "/../../etc": "/etc", "/uploads/..%2fsettings.txt": "/settings.txt", "/uploads/%2e%2e/x": "/x", "/a%2Fb": "/a/b", "/100%": "/100%", "/%zz": "/%zz",
		"/%2561": "/%61", "/.well-known/x": "/.well-known/x", "/a/...": "/a/...", "/a/..b": "/a/..b", "/a//": "/a/", "": "/", "*": "/*", "/%": "/%",
	} {
		if got := string(NormalizePath([]byte(in), nil)); got != want {
			t.Errorf("%s: %s, want %s", in, got, want)
		}
	}
}

// FuzzPlain compares path normalization with url.PathUnescape followed by path.Clean.
func FuzzPlain(f *testing.F) {
	for _, s := range []string{"/a/../b", "/%2e%2e/%2F/x", "//a/./", "/%", "/a%41/"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		s = "/" + s
		got := string(NormalizePath([]byte(s), make([]byte, 3, 8)))
		decoded, err := url.PathUnescape(s)
		if err != nil {
			return // a literal percent sign
		}
		want := path.Clean(decoded)
		if want != "/" &&
			(strings.HasSuffix(decoded, "/") || strings.HasSuffix(decoded, "/.") || strings.HasSuffix(decoded, "/..")) {
			want += "/"
		}
		if got != want {
			t.Errorf("%q: %q, want %q", s, got, want)
		}
	})
}
