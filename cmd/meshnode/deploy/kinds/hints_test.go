package kinds

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"meshnode/store/spec"
)

func TestHintsFromSources(t *testing.T) {
	const next, redirect = `"next": "16"`, "return NextResponse.redirect(new URL('/in', request.url))"
	for _, c := range []struct{ dependency, file, text, want string }{
		{next, "src/app/go/route.ts", redirect, "src/app/go/route.ts redirects"},
		{next, "middleware.ts", redirect, ""},
		{next, "node_modules/next/route.js", redirect, ""},
		{`"next-auth": "^5.0.0-beta.25"`, "auth.ts", "", "AUTH_TRUST_HOST"},
		{`"next-auth": "^4.24.5"`, "auth.ts", "", "NEXTAUTH_URL"},
		{`"@auth/express": "0.12"`, "auth.ts", "trustHost: true", ""},
	} {
		dir := t.TempDir()
		files := fstest.MapFS{"package.json": {Data: []byte(`{"dependencies": {` + c.dependency + `}}`)}, c.file: {Data: []byte(c.text)}}
		if err := os.CopyFS(dir, files); err != nil {
			t.Fatal(err)
		}
		got := strings.Join(ListHints(dir, spec.App{}), "\n")
		if !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
