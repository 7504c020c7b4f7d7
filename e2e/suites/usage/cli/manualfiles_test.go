package cli

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/manual"
)

// isTutorial reports whether the tutorial suite covers the page.
func isTutorial(page string) bool { return strings.HasPrefix(page, "tutorial") }

// exchange is a request to shop.example.com, unless it names another host, and a pattern for the response with its headers. Without a
// request, the pattern is for the command's output. The request's query may ask for ann's password, or for a body of 2 MB.
type exchange struct {
	command       string // runs before the request
	request, want string
}

// appFileEffects lists the expected behaviour of the manual's app files, by the heading above each.
var appFileEffects = map[string][]exchange{
	"Serve a domain with HTTPS":  {{"", "/", "server.js / "}, {"status", "", " 127.0.0.1:3000 "}},
	"Send a path to another app": {{"", "/api/users", `api.js /users .*"x-forwarded-prefix":"/api"`}, {"", "/api-v2", "server.js /api-v2"}},
	"Serve static files": {{"", "/logo.txt", "Etag: .*the logo"}, {"", "/cart", "server.js /cart"},
		{"", "www.example.com/deep/link", "200 OK.*the home page"}},
	"Redirect": {{"", "/old?a=1", `301.*Location: /new\?a=1`}, {"", "/old/", "200 OK"},
		{"", "/blog/a", "Location: https://blog.example.com/a"}, {"", "www.shop.example.com/a", "Location: https://shop.example.com/a"}},
	"Cache pages": {{"", "/", "Cache-Status: meshnode; fwd=miss"}},
	// The headers are sorted, so X-Powered-By would come before the last.
	"Set headers": {{"", "/", `Link: </style.css>.*X-Frame-Options: DENY\r\nX-Request-Id: \w+\r\n\r\n.*"x-shop":"berlin"`}},
	"Protect a path": {{"", "/", "200 OK"}, {"", "/ADMIN", "401 Un"}, {"", "/admin?password", "200 OK"},
		{"", "/metrics", "403 For"}, {"", "/a/dump.sql", "403 For"}},
	"Limit uploads and request rates": {{"", "/login", "200 OK"}, {"", "/login", "429 Too"}, {"", "/?body", "413 "},
		{"", "/upload?body", "200 OK"}},
	"Close a site for everybody but you": {{"", "/", "403 For.*back soon"}},
	"WebSockets and sticky sessions":     {{"", "/", "Set-Cookie: "}, {"", "/ws", "the second port"}},
	"Show error and maintenance pages":   {{"", "/hang-up", "502 Bad.*back soon"}, {"stop shop", "/", "503 Ser.*back soon"}},
	"Log requests":                       {{"", "/cart", "200 OK"}, {"logs -access -raw api", "", `/cart.*"worker_seconds"`}},
	"Behind another proxy":               {{"", "/", `"x-real-ip":"198.51.100.7"`}},
	"gRPC":                               {{"", "orders.example.com/", "orders over HTTP/2"}},
	"Secret variables":                   {{"logs -raw mailer", "", "SMTP://SHOP:SECRET@MAIL.EXAMPLE.COM"}},
}

const manualServer = `const { basename } = require('path'), { createServer } = require('http');
if (process.env.MESHNODE_APP === 'chat') createServer((q, r) => r.end('the second port')).listen(8081);
createServer((q, r) => q.url === '/hang-up' ? q.socket.destroy() :
  q.resume().on('end', () => r.setHeader('X-Powered-By', 'Node')
    .end(basename(__filename) + ' ' + q.url + ' ' + JSON.stringify(q.headers)))).listen(3000);`

var manualProject = map[string]string{
	"server.js": manualServer, "api.js": manualServer, "public/logo.txt": "the logo", "dist/index.html": "the home page",
	"down.html": "back soon", "missing.html": "missing",
	"mailer.js": "console.log(process.env.SMTP_URL.toUpperCase()); setInterval(() => {}, 1000)",
	"orders.js": `require('http2').createServer().on('stream', (stream, headers) => {
		if (!headers[':path'].endsWith('Health/Check')) return stream.respond(), stream.end('orders over HTTP/2');
		stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
		stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 })).end(Buffer.from([0, 0, 0, 0, 2, 8, 1]));
	}).listen(3000)`,
}

// readAppFiles returns the app files on pages that no other test covers, by heading.
func readAppFiles(t *testing.T) map[string]string {
	t.Helper()
	pages, err := filepath.Glob("../../../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	files, fenced := make(map[string]string), regexp.MustCompile("(?s)```(?:yaml|js)\n(.*?)```")
	for _, page := range append(pages, "../../../../README.md") {
		if name := filepath.Base(page); slices.Contains(manual.ServicePages, name) || isTutorial(name) || hasOwnProject(name) {
			continue
		}
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for section := range strings.SplitSeq(strings.TrimPrefix(string(text), "# "), "\n## ") {
			title, _, _ := strings.Cut(section, "\n")
			if title == "Add your customers' domains" { // its code is no app file, and TestAppAddsADomainAtASignup runs it
				continue
			}
			for _, m := range fenced.FindAllStringSubmatch(section, -1) {
				if _, known := appFileEffects[title]; !known || files[title] != "" {
					t.Errorf("%s: no test says what the file under %q does", page, title)
				}
				files[title] = m[1]
			}
		}
	}
	return files
}

func TestManualAppFiles(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	n, files := l.Cluster()[0], readAppFiles(t)
	for title, exchanges := range appFileEffects {
		dir := fixture.WriteFiles(t, manualProject)
		fixture.WriteFile(t, filepath.Join(dir, "meshnode.yaml"), files[title])
		deploy := n.Command(lab.Binary(t), "deploy", "-settle", "0", dir)
		deploy.Env = append(os.Environ(), "MESHNODE_DATA_DIR="+n.Dir, "STRIPE_KEY=k", "SESSION_SECRET=s", "SMTP_PASSWORD=secret")
		if out, err := deploy.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", title, err, out)
		}
		for _, e := range exchanges {
			lab.Eventually(t, 5*time.Second, func() error { // logs and pages take a second to arrive
				var got string
				if words := strings.Fields(e.command); len(words) > 0 {
					got = n.Must(words[0], words[1:]...).Out
				}
				if e.request != "" {
					got = dumpResponse(t, l, n, e.request)
				}
				if !regexp.MustCompile("(?s)" + e.want).MatchString(got) {
					return fmt.Errorf("%s: %s: want %s in:\n%s", title, e.request, e.want, got)
				}
				return nil
			})
		}
		n.Must("delete", "all")
	}
}

func dumpResponse(t *testing.T, l *lab.Lab, n *lab.Node, target string) string {
	t.Helper()
	host, path, _ := strings.Cut(target, "/")
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.URL(80, "/"+path), nil)
	if err != nil {
		t.Fatal(err)
	}
	switch request.URL.RawQuery {
	case "password":
		request.SetBasicAuth("ann", "secret")
	case "body":
		request.Method, request.ContentLength = http.MethodPost, 2<<20
		request.Body = io.NopCloser(strings.NewReader(strings.Repeat("x", 2<<20)))
	}
	request.Host = cmp.Or(host, "shop.example.com")
	request.Header.Set("X-Forwarded-For", "198.51.100.7")
	response, err := l.Client(false).Transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := httputil.DumpResponse(response, true)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
