package nextjs

import (
	"path/filepath"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/traffic"
)

// keyedBuild makes its key as Next.js does: next/dist/server/app-render/encryption-utils-server.js. The app tells it.
const keyedBuild = `const fs = require('fs');
const encryptionKey = process.env.NEXT_SERVER_ACTIONS_ENCRYPTION_KEY || require('crypto').randomBytes(32).toString('base64');
fs.mkdirSync('.next/server', { recursive: true });
fs.writeFileSync('.next/BUILD_ID', String(Date.now()));
fs.writeFileSync('.next/server/server-reference-manifest.json', JSON.stringify({ node: { a: {} }, edge: {}, encryptionKey }));`

func TestBuildsKeepTheKeyOfServerActions(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	dir := fixture.InstallProject(t, "shop", map[string]string{"build.js": keyedBuild,
		"package.json": `{"name": "shop", "scripts": {"build": "node build.js", "start": "node server.js"}}`,
		"server.js": `const { encryptionKey } = require('./.next/server/server-reference-manifest.json');
require('http').createServer((req, res) => res.end(encryptionKey)).listen(3000);`})
	deploy := func(flags ...string) (key string) {
		t.Helper()
		fixture.RunShell(t, dir, "rm -rf .next; echo >>"+filepath.Join(dir, "server.js"))
		if r := n.RunLong(dir, append([]string{"deploy", "-path", "/", "-build", "node build.js"}, flags...)...); r.Code != 0 {
			t.Fatal(r.Out, r.Err)
		}
		key, err := traffic.AskSite(t.Context(), l, n.URL(80, "/"), "shop.test")
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	first := deploy("-build-on", "server")
	for _, place := range []string{"server", "here"} {
		if key := deploy("-build-on", place); key != first {
			t.Errorf("-build-on %s has changed the key from %q to %q", place, first, key)
		}
	}
	const own = "AAAAAAAAAAAAAAAAAAAAAA=="
	if key := deploy("-build-on", "server", "-secret-env", "NEXT_SERVER_ACTIONS_ENCRYPTION_KEY="+own); key != own {
		t.Errorf("the project's own key has become %q", key)
	}
}
