package trial

import (
	"cmp"
	"fmt"
	"io/fs"
	"net/url"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
)

// tryTexts tries a site in the folder www. A text that begins with "->" is a symbolic link.
func tryTexts(t *testing.T, request api.FilesTrial, texts map[string]string) string {
	t.Helper()
	var files []bundle.File
	for name, text := range texts {
		file := bundle.File{Path: name}
		if strings.HasPrefix(text, "->") {
			file.Mode, file.Link = fs.ModeSymlink, text[2:]
		}
		files = append(files, file)
	}
	request.Root = "www"
	result, err := TryFiles(request, files, func(name string, _ int64) ([]byte, error) { return []byte(texts[name]), nil })
	if err != nil {
		t.Fatal(err)
	}
	for _, fault := range result.Faults {
		result.Base += " " + string(fault.Kind)
	}
	return strings.TrimSpace(result.Base)
}

func TestFrontPageOfFiles(t *testing.T) {
	for _, c := range []struct{ page, base, mount, want string }{
		{page: `<script src="js/a.js?v=1"></script><!-- <script src=b.js> --><script src=//cdn.test/b.js></script><link rel=icon href=b>`},
		{page: `<script src=linked/a.js></script><script src="data:,1"></script>`},
		{page: `<LINK REL=Stylesheet HREF=gone.css>`, want: "missing"},
		{page: `<script src=loop/a.js></script>`, want: "missing"},
		{page: `<script src=main.ts></script>`, want: "unbuilt"},
		{page: `<script src=/a/b/js/a.js></script>`, want: "/a/b"},
		{page: `<base href=/b/><script src=js/a.js></script>`, want: "/b"},
		{page: `<script src=/typo/js/a.js></script><script src=/js/a.js></script>`, want: "missing"},
		{page: `no script`, base: "/b", want: "/b"},
		{page: `<script src=/js/a.js></script>`, base: "/unused"},
		{page: `<script src=/m/js/a.js></script>`, mount: "/m", want: "/m"},
		{page: `<script src=/js/a.js></script>`, mount: "/m", want: "/m outside"},
	} {
		got := tryTexts(t, api.FilesTrial{Base: c.base, Mount: c.mount},
			map[string]string{"www/index.html": c.page, "www/js/a.js": "", "www/main.ts": "", "www/linked": "->js", "www/loop": "->loop"})
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestPrivateFiles(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"program": {"a.mjs": "http.createServer(f)", "api/a.ts": "Deno.serve(f)", "a.PHP": "", "app.py": "", "run": "\x7fELF",
			"lib/a.cjs": "require('express')", "api/b.js": "export default async function handler(req, res) {}"},
		"database": {"data/users.sqlite": "", "store": "SQLite format 3\x00", "all.sql.gz": "", "linked": "->../private"},
		"secret": {"config.json": `{"mailPassword":"word"}`, "a.yml": "client_secret: ab12cd\n", "credentials.json": "",
			"a.js": "'postgres://a:b@db/c'"},
		"": {".env": "PASSWORD=a1", "app.js": "history.listen(f)", "de.json": `{"password": "Passwort"}`, "Thumbs.db": "",
			"config.js": "apiKey: 'public-1'", "package.json": `{"generate-password": "1.0.0"}`, "node_modules/a/a.py": ""},
	} {
		for name, text := range files {
			got := tryTexts(t, api.FilesTrial{}, map[string]string{"www/index.html": "", "www/" + name: text, "private/a.db": ""})
			if got != want {
				t.Errorf("%s: got %q; want %q", name, got, want)
			}
		}
	}
}

func TestServerTrialStaysOnItsHost(t *testing.T) {
	const page = `<script src=//other.test/500></script><script src=away></script><script src=loop></script>
		<script src=404></script><script src=401></script><link rel=stylesheet href=503>`
	result := TryServer(t.Context(), newAddress(""), "", func(address *url.URL) (int, string, []byte, error) {
		if address.Host != newAddress("").Host {
			t.Errorf("%s is requested", address)
		}
		status := map[string]int{"/en/": 200, "/en/404": 404, "/en/401": 401, "/en/503": 503}[address.Path]
		return cmp.Or(status, 302), map[string]string{"/": "/en/", "/en/away": "http://other.test/"}[address.Path], []byte(page), nil
	})
	if fmt.Sprint(result.Faults) != `["/en/503" responds with 503]` {
		t.Errorf("got %v", result.Faults)
	}
}
