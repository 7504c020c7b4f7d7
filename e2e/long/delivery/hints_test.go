package delivery

import (
	"net/http"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/traffic"
)

func TestRemediesOfHints(t *testing.T) {
	l, nodes := startDatabases(t)
	n := nodes[0]
	t.Run("database and pool", func(t *testing.T) {
		app := installApp(t, n, "rows", "pg@8", map[string]string{"server.js": `const max = Number(process.env.POOL);
const pool = new (require('pg').Pool)({ host: '127.0.0.1', user: 'postgres', max });
Promise.all(Array.from({ length: max }, () => pool.connect())).then(() => require('http').createServer().listen(3001));`})
		remedy := findRemedy(t, app.Deploy(1, "-i", "2", "-env", "POOL=2"), "offer it on all: meshnode ")
		remedy[len(remedy)-1] = "h3" // in place of SERVER
		n.Must(remedy[0], remedy[1:]...)
		app.Deploy(0, "-i", "2", "-env", "POOL=1")
		project.ExpectText(t, app.Deploy(2, "-env", "POOL=20"), "lower the pool's max")
		app.Deploy(0, "-env", "POOL=5")
	})
	t.Run("LevelDB", func(t *testing.T) {
		app := installApp(t, n, "keys", "level@10", map[string]string{
			"server.js": `new (require('level').Level)('db').open().then(() => require('http').createServer().listen(3002))`})
		oneWorker := findRemedy(t, app.Deploy(1, "-i", "2"), "open this database; add: ")
		// On each server, one worker has opened a database of its own.
		gather := findRemedy(t, app.Deploy(2, oneWorker...), "bring them together: meshnode ")
		n.Must(gather[0], gather[1:]...)
		app.Deploy(0, oneWorker...)
	})
	t.Run("envsafe", func(t *testing.T) {
		app := installApp(t, n, "settings", "envsafe@2", map[string]string{
			"server.js": `const e = require('envsafe'); e.envsafe({ API_KEY: e.str() }); require('http').createServer().listen(3003)`})
		project.ExpectText(t, app.Deploy(1), "Missing environment variables: API_KEY")
		app.Deploy(0, "-env", "API_KEY=1")
	})
	t.Run("Auth.js", func(t *testing.T) {
		app := installApp(t, n, "login", "express@4 @auth/express@0.12", map[string]string{"server.js": `import('@auth/express').then(
(auth) => require('express')().use('/auth/*', auth.ExpressAuth({ providers: [], secret: 'test' })).listen(3004))`})
		remedy := findRemedy(t, app.Deploy(0, "-host", "login.test", "-tls", "off"), "trusts the host; add: ")
		before, _ := traffic.AskSite(t.Context(), l, n.URL(80, "/auth/csrf"), "login.test")
		second := app.Deploy(0, remedy...)
		after, err := traffic.AskSite(t.Context(), l, n.URL(80, "/auth/csrf"), "login.test")
		if strings.Contains(before, "csrfToken") || !strings.Contains(after, "csrfToken") || strings.Contains(second.Err, "Auth.js") {
			t.Errorf("%q, then %q, %v\n%s", before, after, err, second.Err)
		}
	})
}

func TestNextRecipes(t *testing.T) {
	l, nodes := startDatabases(t)
	app := installApp(t, nodes[0], "news", "next@16 react@19 react-dom@19", map[string]string{
		"app/layout.js":   `export default ({ children }) => <html><body>{children}</body></html>`,
		"app/page.js":     `export default () => <p>{'made-' + Date.now()}</p>`,
		"app/go/route.js": `export const GET = (request) => Response.redirect(new URL('/path', request.url))`})
	deploy := func(flags ...string) lab.Result {
		fixture.RunShell(t, app.Dir, "NEXT_TELEMETRY_DISABLED=1 npx next build")
		r := app.N.RunLong(app.Dir, append([]string{"deploy", "-build", "true", "-path", "/"}, flags...)...)
		if r.Code != 0 {
			t.Fatal(r.Out, r.Err)
		}
		return r
	}
	first := deploy()
	project.ExpectText(t, first, "app/go/route.js redirects", "use redirect('/path') from 'next/navigation'")

	app.Write("app/go/route.js", `import { redirect } from 'next/navigation'; export const GET = () => redirect('/path')`)
	second := deploy()
	if strings.Contains(second.Err, "route.js re") {
		t.Errorf("a hint remains:\n%s", second.Err)
	}
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, app.N.URL(80, "/go"), nil)
	res, err := l.Client(true).Transport.RoundTrip(request)
	if err != nil || res.Header.Get("Location") != "/path" {
		t.Fatalf("the redirect: %+v, %v", res, err)
	}
	res.Body.Close()
}
