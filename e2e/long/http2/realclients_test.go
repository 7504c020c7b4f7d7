package http2

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

const javaUpload = `import java.net.http.*;
public class Upload {
  public static void main(String[] args) throws Exception {
    var post = HttpRequest.newBuilder(java.net.URI.create("https://shop.test" + args[0])).POST(HttpRequest.BodyPublishers.ofByteArray(new byte[30000000]));
    var res = HttpClient.newHttpClient().send(post.build(), HttpResponse.BodyHandlers.ofString());
    System.out.println(res.version() + " " + res.statusCode());
  }
}`

// A 413 reaches clients that read the response only after sending the whole body.
func TestHTTP2RefusedUploads(t *testing.T) {
	needClients(t, "java", "httpx")
	s := suite.NewTLSSite(t, lab.New(t, 1), "browser.js", "-max-body", "1M")
	n := s.Nodes[0]
	fixture.WriteFile(t, filepath.Join(s.Dir, "Upload.java"), javaUpload)
	fixture.WriteFile(t, filepath.Join(s.Dir, "hosts"), n.IP+" shop.test\n")
	fixture.RunShell(t, s.Dir, "keytool -importcert -noprompt -file cert.pem -keystore trust.p12 -storepass example")
	for line, want := range map[string]string{
		"java -Djdk.net.hosts.file=hosts -Djavax.net.ssl.trustStore=trust.p12 -Djavax.net.ssl.trustStorePassword=example Upload.java /upload": "HTTP_2 413\n",
		`/usr/bin/python3 -c 'import httpx, sys; r = httpx.Client(http2=True, verify=False, trust_env=False).post(sys.argv[1], content=bytes(30000000))
print(r.http_version, r.status_code)' https://` + n.IP + "/upload": "HTTP/2 413\n",
	} {
		if out, err := n.Command("sh", "-c", "cd '"+s.Dir+"'; timeout 60 "+line).Output(); string(out) != want {
			t.Errorf("%.40s: %q, %v", line, out, err)
		}
	}
}

// Chromium sends a WebSocket on the connection of the page if the certificate covers both hosts.
func TestHTTP2WebSocketToASiteWithItsOwnTLS(t *testing.T) {
	needClients(t, "chromium", "openssl")
	l := lab.New(t, 1)
	n := suite.NewTLSCluster(t, l).Nodes[0]
	dir := fixture.WriteFiles(t, map[string]string{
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
	fixture.RunShell(t, dir,
		"openssl x509 -in cert.pem -pubkey -noout | openssl pkey -pubin -outform der | openssl dgst -sha256 -binary | base64 >pin")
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
