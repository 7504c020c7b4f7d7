package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
)

// Express ignores case and leaves dot segments alone, so all these paths lead to its guarded handler.
func TestExpressBehindGuards(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	express := filepath.Join(filepath.Dir(lab.App(t, "told.js")), "node_modules", "express")
	if exec.CommandContext(t.Context(), "node", "-e", "require(process.argv[1])", express).Run() != nil {
		t.Skip("no Express: run npm ci in e2e/apps")
	}
	l := lab.New(t, 2)
	nodes := l.Cluster()
	dir := writeFiles(t, map[string]string{
		"server.js": fmt.Sprintf(`require(%q)().use('/graphql', (q, r) => r.send('private')).use((q, r) => r.send('public')).listen(process.env.PORT)`, express),
		"meshnode.yaml": `apps:
  - { name: whole, script: server.js, instances: 1, on: { node: h1 }, env: { PORT: 3001 }, hosts: all.test, tls: off, basic_auth: { ann: secret } }
  - { name: part, script: server.js, instances: 1, on: { node: h1 }, env: { PORT: 3002 }, hosts: part.test, tls: off,
      locations: { /graphql: { basic_auth: { ann: secret } } } }`})
	nodes[0].Must("start", filepath.Join(dir, "meshnode.yaml"))
	expectSite(t, l, nodes, situation{host: "part.test", path: "/x/graphql", want: "200 public"})
	for _, host := range []string{"all.test", "part.test"} {
		for _, path := range []string{"/graphql", "/GraphQL", "/graphql/../x", "/graphql/../.well-known/acme-challenge/x", "/graphql/7%2f..%2f..%2fx"} {
			expectSite(t, l, nodes, situation{host: host, path: path, body: "x", login: "ann:secret", want: "200 private"})
			for _, n := range nodes {
				for _, client := range []*http.Client{l.Client(true), lab.OverHTTP2(l.Client(true))} {
					if got, _, err := (situation{host: host, path: path, body: "x"}).ask(client, n); !strings.HasPrefix(got, "401 ") {
						t.Errorf("%s%s at %s: %s, %v", host, path, n.Name, got, err)
					}
				}
			}
		}
	}
}

// Node.js refuses new streams on a connection with 10 MB of unread answers, and ends one after 1,000 resets.
func TestGRPCClientsOfANodeWorker(t *testing.T) {
	lab.Beside(t)
	s := newTLSSite(t, lab.New(t, 2), "calls.js", "-protocol", "grpc", "-i", "1")
	for _, n := range s.nodes {
		out, err := s.nodes[0].Command("node", lab.App(t, "calls.js"), n.IP).CombinedOutput()
		if want := "beside slow readers: 0,0\nbeside resets: open\nof 300 clients: 0\n"; err != nil || string(out) != want {
			t.Errorf("%s: %v\n%s", n.Name, err, out)
		}
	}
}

const javaUpload = `import java.net.http.*;
public class Upload {
  public static void main(String[] args) throws Exception {
    var post = HttpRequest.newBuilder(java.net.URI.create("https://shop.test" + args[0])).POST(HttpRequest.BodyPublishers.ofByteArray(new byte[30000000]));
    var res = HttpClient.newHttpClient().send(post.build(), HttpResponse.BodyHandlers.ofString());
    System.out.println(res.version() + " " + res.statusCode());
  }
}`

// These clients read the answer only when they have sent the whole body.
func TestHTTP2RefusedUploads(t *testing.T) {
	onlyHTTP2Suite(t)
	s := newTLSSite(t, lab.New(t, 1), "browser.js", "-max-body", "1M")
	n := s.nodes[0]
	putText(t, filepath.Join(s.dir, "Upload.java"), javaUpload)
	putText(t, filepath.Join(s.dir, "hosts"), n.IP+" shop.test\n")
	carryOut(t, s.dir, "keytool -importcert -noprompt -file cert.pem -keystore trust.p12 -storepass example")
	for line, want := range map[string]string{
		"java -Djdk.net.hosts.file=hosts -Djavax.net.ssl.trustStore=trust.p12 -Djavax.net.ssl.trustStorePassword=example Upload.java /upload": "HTTP_2 413\n",
		`/usr/bin/python3 -c 'import httpx, sys; r = httpx.Client(http2=True, verify=False, trust_env=False).post(sys.argv[1], content=bytes(30000000))
print(r.http_version, r.status_code)' https://` + n.IP + "/upload": "HTTP/2 413\n",
	} {
		if out, err := n.Command("sh", "-c", "cd '"+s.dir+"'; timeout 60 "+line).Output(); string(out) != want {
			t.Errorf("%.40s: %q, %v", line, out, err)
		}
	}
}

// Chromium sends a WebSocket on the connection of the page if the certificate covers both hosts.
func TestHTTP2WebSocketToASiteWithItsOwnTLS(t *testing.T) {
	onlyHTTP2Suite(t)
	l := lab.New(t, 1)
	n := newTLSCluster(t, l).nodes[0]
	dir := writeFiles(t, map[string]string{
		"page.js": `require('http').createServer((q, r) => r.setHeader('content-type', 'text/html').end(
  "<script>const w = new WebSocket('wss://live.test/'); w.onopen = w.onerror = e => console.log('RESULT ' + e.type)</script>")).listen(3000)`,
		"live.js": fmt.Sprintf(`const read = name => require('fs').readFileSync(__dirname + '/' + name);
new (require(%q).WebSocketServer)({ server: require('https').createServer({ cert: read('cert.pem'), key: read('key.pem') }).listen(3001) })`,
			filepath.Join(filepath.Dir(lab.App(t, "told.js")), "node_modules", "ws"))})
	lab.SelfSigned(t, dir, "page.test", "live.test")
	n.Must("cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	n.Must("start", "-n", "page", "-i", "1", "-host", "page.test", "-tls", "manual", filepath.Join(dir, "page.js"))
	n.Must("start", "-n", "live", "-i", "1", "-host", "live.test", "-tls", "passthrough", filepath.Join(dir, "live.js"))
	// Chromium shares a connection only under a certificate that it trusts.
	carryOut(t, dir, "openssl x509 -in cert.pem -pubkey -noout | openssl pkey -pubin -outform der | openssl dgst -sha256 -binary | base64 >pin")
	pin, err := os.ReadFile(filepath.Join(dir, "pin"))
	if err != nil {
		t.Fatal(err)
	}
	got := consoleResult(t, n, "https://page.test/", "--ignore-certificate-errors-spki-list="+strings.TrimSpace(string(pin)),
		"--host-resolver-rules=MAP *.test "+n.IP+", MAP * ~NOTFOUND")
	if !strings.Contains(got, "RESULT open") {
		t.Error(got)
	}
}
