package e2e

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/wire"
)

func onlyHTTP2Suite(t *testing.T) {
	t.Helper()
	if os.Getenv("MESHNODE_E2E_HTTP2") == "" {
		t.Skip("part of make test-http2")
	}
}

// tlsSite is the app shop. Only the first server has workers, so requests to other servers are forwarded.
type tlsSite struct {
	lab   *lab.Lab
	nodes []*lab.Node
	dir   string
	roots *x509.CertPool
}

func newTLSCluster(t *testing.T, l *lab.Lab) tlsSite {
	t.Helper()
	lab.NeedNode(t)
	if !l.Spaces() {
		t.Skip("port 443 needs network namespaces")
	}
	s := tlsSite{lab: l, nodes: l.Cluster("-http", "0.0.0.0:7947"), dir: t.TempDir()}
	s.roots = lab.SelfSigned(t, s.dir, "shop.test")
	s.nodes[0].Must("cert", "import", filepath.Join(s.dir, "cert.pem"), filepath.Join(s.dir, "key.pem"))
	return s
}

func newTLSSite(t *testing.T, l *lab.Lab, app string, flags ...string) tlsSite {
	t.Helper()
	s := newTLSCluster(t, l)
	args := []string{"-n", "shop", "-i", "2", "-on-node", "h1", "-host", "shop.test", "-tls", "manual"}
	for _, n := range s.nodes {
		args = append(args, "-host", n.IP)
	}
	s.nodes[0].Must("start", slices.Concat(args, flags, []string{lab.App(t, app)})...)
	return s
}

func (s tlsSite) client() *http.Client {
	c := s.lab.Client(false)
	c.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: s.roots, ServerName: "shop.test"}
	return c
}

// Requests on HTTP/2 connections survive a reload and an upgrade, also where another server has the workers.
func TestHTTP2LosesNothing(t *testing.T) {
	lab.Beside(t)
	s := newTLSSite(t, lab.New(t, 2), "plain.js")
	client, urls := lab.OverHTTP2(s.client()), []string{"https://" + s.nodes[0].IP, "https://" + s.nodes[1].IP}
	load := lab.StartLoad(50, []*http.Client{client}, urls)
	for _, step := range [][]string{{"status"}, {"reload", "shop"}, {"upgrade", another(t, "meshnode-next")}} {
		s.nodes[1].Must(step[0], step[1:]...)
		sent := load.Sent()
		lab.Eventually(t, 20*time.Second, func() error { return atLeast(load.Sent(), sent+40) })
	}
	lost(t, "reload and upgrade", load)
}

const nodeHTTP2Client = `const c = require("http2").connect("https://" + process.env.IP, { rejectUnauthorized: false });
const r = c.request({ ":method": "POST", ":path": "/upload" }).on("end", () => c.close());
require("fs").createReadStream("medium").pipe(r).pipe(process.stdout)`

const httpxClient = `import httpx, os
c = httpx.Client(http2=True, verify=False, trust_env=False, timeout=60, base_url="https://" + os.environ["IP"])
r = c.post("/upload", content=open("medium", "rb").read())
print(r.http_version, r.text, len(c.get("/big").content))`

func TestHTTP2Clients(t *testing.T) {
	onlyHTTP2Suite(t)
	s := newTLSSite(t, lab.New(t, 2), "browser.js", "-max-body", "64M", "-protocol", "http", "-access-log")
	carryOut(t, s.dir, "truncate -s 20M medium && truncate -s 70M large")
	const curl = `curl -skS --noproxy '*' -w ' %{http_version} %{http_code}' `
	for _, n := range s.nodes {
		for _, c := range []struct{ line, want string }{
			{"h2load -c4 -m250 -n4000 https://$IP/", "4000 succeeded"},
			{"h2load -c2 -m50 -n200 -w16 -W16 https://$IP/big", "200 succeeded"},
			{curl + "-T medium https://$IP/upload", "20971520 2 200"},
			{curl + "--tls-max 1.2 -T - https://$IP/upload <medium", "20971520 2 200"},
			{curl + "-T large https://$IP/upload", " 2 413"},
			{curl + "-I https://$IP/big", " 2 200"},
			{curl + "--http2-prior-knowledge http://$IP:3000/", " 2 200"},
			{"nghttp --padding 200 -c 0 --expect-continue -d medium https://$IP/upload", "20971520"},
			{"node -e '" + nodeHTTP2Client + "'", "20971520"},
			{"/usr/bin/python3 -c '" + httpxClient + "'", "HTTP/2 20971520 1048576"},
		} {
			out, err := n.Command("sh", "-c", fmt.Sprintf("cd '%s'; export IP=%s; timeout 120 %s", s.dir, n.IP, c.line)).CombinedOutput()
			if err != nil || !strings.Contains(string(out), c.want) {
				t.Errorf("%s: %s: %v\n%s", n.Name, c.line, err, out)
			}
		}
		if got := consoleResult(t, n, "https://"+n.IP+"/page", "--ignore-certificate-errors"); !strings.Contains(got, "h2 100 20971520 413 a=1; b=2 chat 300000 true") {
			t.Errorf("%s: Chromium: %s", n.Name, got)
		}
	}
	log := s.nodes[0].Must("logs", "-access", "-raw", "-grep", "/live", "shop").Out
	if strings.Count(log, `"protocol":"HTTP/2.0"`) != len(s.nodes) {
		t.Errorf("Chromium's WebSockets did not use HTTP/2:\n%s", log)
	}
}

// consoleResult opens a page in Chromium, and returns the line of its console that has the result.
func consoleResult(t *testing.T, n *lab.Node, url string, flags ...string) string {
	t.Helper()
	// Network namespaces need root, and as root Chromium starts only without its sandbox.
	cmd := n.Command("timeout", slices.Concat([]string{"180", "chromium", "--headless", "--no-sandbox", "--disable-gpu",
		"--disable-background-networking", "--no-proxy-server", "--enable-logging=stderr", "--user-data-dir=" + t.TempDir()}, flags, []string{url})...)
	log, err := cmd.StderrPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	result := "no result"
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if strings.Contains(lines.Text(), "RESULT") {
			result = lines.Text()
			_ = cmd.Process.Signal(syscall.SIGTERM)
		}
	}
	_ = cmd.Wait() // the signal ends it
	return result
}

// Both protocols upload in turns over a link with a round trip of 50 ms. The test reports the times.
func TestHTTP2UploadsOverDistance(t *testing.T) {
	onlyHTTP2Suite(t)
	s := newTLSSite(t, lab.NewWired(t, 1), "browser.js")
	s.lab.Cables(nil, s.nodes[0].Host, wire.Rule{Delay: 25 * time.Millisecond})
	body := make([]byte, 20<<20)
	times := make(map[string][]time.Duration)
	for range 5 {
		for _, client := range []*http.Client{s.client(), lab.OverHTTP2(s.client())} {
			client.Timeout = 2 * time.Minute
			begun := time.Now()
			res, err := client.Post("https://"+s.nodes[0].IP+"/upload", "", bytes.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(res.Body)
			if res.Body.Close(); err != nil || string(got) != strconv.Itoa(len(body)) {
				t.Errorf("%s: %q, %v", res.Proto, got, err)
			}
			times[res.Proto] = append(times[res.Proto], time.Since(begun).Round(time.Millisecond))
		}
	}
	t.Logf("20 MiB: %v", times)
}
