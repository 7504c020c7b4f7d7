package http2

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/wire"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

const nodeHTTP2Client = `const c = require("http2").connect("https://" + process.env.IP, { rejectUnauthorized: false });
const r = c.request({ ":method": "POST", ":path": "/upload" }).on("end", () => c.close());
require("fs").createReadStream("medium").pipe(r).pipe(process.stdout)`

const httpxClient = `import httpx, os
c = httpx.Client(http2=True, verify=False, trust_env=False, timeout=60, base_url="https://" + os.environ["IP"])
r = c.post("/upload", content=open("medium", "rb").read())
print(r.http_version, r.text, len(c.get("/big").content))`

// Each client is a subtest, so that a missing one skips only its own cases.
func TestHTTP2Clients(t *testing.T) {
	s := suite.NewTLSSite(t, lab.New(t, 2), "browser.js", "-max-body", "64M", "-protocol", "http", "-access-log", "-port", "3000")
	fixture.RunShell(t, s.Dir, "truncate -s 20M medium && truncate -s 70M large")
	const curl = `curl -skS --noproxy '*' -w ' %{http_version} %{http_code}' `
	for _, c := range []struct{ client, line, want string }{
		{"nghttp", "h2load -c4 -m250 -n4000 https://$IP/", "4000 succeeded"},
		{"nghttp", "h2load -c2 -m50 -n200 -w16 -W16 https://$IP/big", "200 succeeded"},
		{"curl", curl + "-T medium https://$IP/upload", "20971520 2 200"},
		{"curl", curl + "--tls-max 1.2 -T - https://$IP/upload <medium", "20971520 2 200"},
		{"curl", curl + "-T large https://$IP/upload", " 2 413"},
		{"curl", curl + "-I https://$IP/big", " 2 200"},
		{"curl", curl + "--http2-prior-knowledge http://$IP:3000/", " 2 200"},
		{"nghttp", "nghttp --padding 200 -c 0 --expect-continue -d medium https://$IP/upload", "20971520"},
		{"node", "node -e '" + nodeHTTP2Client + "'", "20971520"},
		{"httpx", "/usr/bin/python3 -c '" + httpxClient + "'", "HTTP/2 20971520 1048576"},
	} {
		t.Run(c.client, func(t *testing.T) {
			needClients(t, c.client)
			for _, n := range s.Nodes {
				script := fmt.Sprintf("cd '%s'; export IP=%s; timeout 120 %s", s.Dir, n.IP, c.line)
				out, err := n.Command("sh", "-c", script).CombinedOutput()
				if err != nil || !strings.Contains(string(out), c.want) {
					t.Errorf("%s: %s: %v\n%s", n.Name, c.line, err, out)
				}
			}
		})
	}
	t.Run("chromium", func(t *testing.T) {
		needClients(t, "chromium")
		for _, n := range s.Nodes {
			got := consoleResult(t, n, "https://"+n.IP+"/page", "--ignore-certificate-errors")
			if !strings.Contains(got, "h2 100 20971520 413 a=1; b=2 chat 300000 true") {
				t.Errorf("%s: Chromium: %s", n.Name, got)
			}
		}
		log := s.Nodes[0].Must("logs", "-access", "-raw", "-grep", "/live", "shop").Out
		if strings.Count(log, `"protocol":"HTTP/2.0"`) != len(s.Nodes) {
			t.Errorf("Chromium's WebSockets did not use HTTP/2:\n%s", log)
		}
	})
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
	_ = cmd.Wait() // killed by the signal
	return result
}

// Both protocols upload in turns over a link with a round trip of 50 ms. The test reports the times.
func TestHTTP2UploadsOverDistance(t *testing.T) {
	s := suite.NewTLSSite(t, lab.NewWired(t, 1), "browser.js")
	s.Lab.Cables(nil, s.Nodes[0].Host, wire.Rule{Delay: 25 * time.Millisecond})
	body := make([]byte, 20<<20)
	times := make(map[string][]time.Duration)
	for range 5 {
		for _, client := range []*http.Client{s.Client(), lab.OverHTTP2(s.Client())} {
			client.Timeout = 2 * time.Minute
			begun := time.Now()
			res, err := client.Post("https://"+s.Nodes[0].IP+"/upload", "", bytes.NewReader(body))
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
