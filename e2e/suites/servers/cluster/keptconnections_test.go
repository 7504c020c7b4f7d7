package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// keptSite is a cluster whose first server is upgraded while clients keep their connections to it. The other two run the shop's worker.
type keptSite struct {
	t     *testing.T
	lab   *lab.Lab
	nodes []*lab.Node
	roots *x509.CertPool
	cert  tls.Certificate // of the site, and of its clients
	ca    string          // file of cert
}

func newKeptSite(t *testing.T) *keptSite {
	t.Helper()
	lab.Beside(t)
	lab.NeedNode(t)
	l, dir := lab.New(t, 3), t.TempDir()
	s := &keptSite{t: t, lab: l, nodes: l.Cluster(), roots: lab.SelfSigned(t, dir, "secure.test"), ca: filepath.Join(dir, "cert.pem")}

	var err error
	s.cert, err = tls.LoadX509KeyPair(s.ca, filepath.Join(dir, "key.pem"))
	if err != nil {
		t.Fatal(err)
	}

	s.nodes[0].Must("cert", "import", s.ca, filepath.Join(dir, "key.pem"))
	return s
}

func (s *keptSite) start(name, keys string) {
	s.t.Helper()
	app := fmt.Sprintf("apps: [{ name: %s, script: %q, total: 1, on: { nodes: [h2, h3] }, %s }]", name, lab.App(s.t, "plain.js"), keys)
	s.nodes[0].Must("start", fixture.Script(s.t, "meshnode.yaml", app))
}

func (s *keptSite) newClient() *http.Client {
	c := s.lab.Client(false)
	c.Transport.(*http.Transport).TLSClientConfig = &tls.Config{
		RootCAs: s.roots, ServerName: "secure.test", Certificates: []tls.Certificate{s.cert},
	}
	return c
}

// post sends a request that no client repeats to the first server. url has the site's name.
func (s *keptSite) post(c *http.Client, url string) (status int, isReused bool, err error) {
	trace := &httptrace.ClientTrace{GotConn: func(conn httptrace.GotConnInfo) { isReused = conn.Reused }}
	ctx := httptrace.WithClientTrace(s.t.Context(), trace)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader("a"))
	if err != nil {
		return 0, false, err
	}
	request.URL.Host = s.nodes[0].IP

	response, err := c.Do(request)
	if err != nil {
		return 0, isReused, err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return response.StatusCode, isReused, err
}

// connect returns a new client once it has got the status.
func (s *keptSite) connect(url string, want int) (c *http.Client) {
	s.t.Helper()
	lab.Eventually(s.t, 30*time.Second, func() error {
		c = s.newClient()
		status, _, err := s.post(c, url)
		if err == nil && status != want {
			return fmt.Errorf("a new client gets %d for %s, want %d", status, url, want)
		}
		return err
	})
	return c
}

// expect checks that a kept connection gets what a new one gets.
func (s *keptSite) expect(kept *http.Client, url string, want int) {
	s.t.Helper()
	s.connect(url, want)
	status, isReused, err := s.post(kept, url)
	if err != nil || status != want || !isReused {
		s.t.Errorf("%s: status %d, want %d; on the kept connection: %v; error: %v", url, status, want, isReused, err)
	}
}

// moveWorker drains the server of an app's only worker.
func (s *keptSite) moveWorker(app string) {
	s.t.Helper()
	find := func() (servers []string) {
		workers, _ := s.nodes[0].Workers() // the caller finds none
		for _, w := range workers {
			if w.App == app && w.PID > 0 {
				servers = append(servers, w.Node)
			}
		}
		return servers
	}

	before := find()
	s.nodes[0].Must("drain", before...)
	lab.Eventually(s.t, 30*time.Second, func() error {
		if now := find(); len(now) != 1 || now[0] == before[0] {
			return fmt.Errorf("the worker runs on %v, and has run on %v", now, before)
		}
		return nil
	})
}

func TestKeptConnectionsFollowChangesAfterAnUpgrade(t *testing.T) {
	const shop, secure = "http://shop.test/", "https://secure.test/"
	s := newKeptSite(t)
	s.start("shop", "hosts: [shop.test], tls: off")
	s.start("secure", fmt.Sprintf("hosts: [secure.test], tls: manual, client_ca: %q", s.ca))
	s.start("members", "hosts: [members.test], tls: off, basic_auth: { ann: old }")
	kept := make(map[string]*http.Client)
	for _, name := range []string{"move", "new site", "new guard", "old password", "new password"} {
		kept[name] = s.connect(shop, http.StatusOK)
	}
	kept["TLS"] = s.connect(secure, http.StatusOK)

	s.nodes[0].Must("upgrade", fixture.Another(t, "meshnode-next"))

	s.moveWorker("shop")
	s.expect(kept["move"], shop, http.StatusOK)
	s.expect(kept["TLS"], secure, http.StatusOK)

	s.start("blog", "hosts: [blog.test], tls: off")
	s.expect(kept["new site"], "http://blog.test/", http.StatusOK)

	s.start("shop", "hosts: [shop.test], tls: off, basic_auth: { ann: secret }")
	s.expect(kept["new guard"], shop, http.StatusUnauthorized)

	s.start("members", "hosts: [members.test], tls: off, basic_auth: { ann: new }")
	s.expect(kept["old password"], "http://ann:old@members.test/", http.StatusUnauthorized)
	s.expect(kept["new password"], "http://ann:new@members.test/", http.StatusOK)
}
