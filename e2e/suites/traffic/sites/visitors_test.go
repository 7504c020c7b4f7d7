package sites

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
)

const firstVisitor, secondVisitor = "198.51.100.1", "198.51.100.2"

// visitedSite is the site shop.test on one server, with two addresses to visit it from.
type visitedSite struct {
	t     *testing.T
	lab   *lab.Lab
	node  *lab.Node
	roots *x509.CertPool
}

func startVisitedSite(t *testing.T, args ...string) visitedSite {
	t.Helper()
	lab.NeedNode(t)
	l, dir := lab.New(t, 1), t.TempDir()
	l.AddClientIP(firstVisitor)
	l.AddClientIP(secondVisitor)
	s := visitedSite{t: t, lab: l, node: l.Cluster("-http", l.Host(1).IP+":7947")[0], roots: lab.SelfSigned(t, dir, "shop.test")}
	s.node.Must("cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	s.node.Must("start", append([]string{"-n", "shop", "-i", "1", "-host", "shop.test", "-tls", "manual"}, args...)...)
	lab.Eventually(t, 20*time.Second, func() error {
		_, err := s.visit(secondVisitor, "/log")
		return err
	})
	return s
}

// connect opens a connection that stays until the test ends.
func (s visitedSite) connect(from string) (net.Conn, error) {
	c, err := s.lab.DialAs(context.Background(), from, s.lab.Host(1), "443")
	if err != nil {
		return nil, err
	}
	s.t.Cleanup(func() { c.Close() })
	return c, c.SetDeadline(time.Now().Add(30 * time.Second))
}

// request returns the body of a 200 response, and leaves the connection open.
func (s visitedSite) request(c net.Conn, path string) (string, error) {
	secure := tls.Client(c, &tls.Config{RootCAs: s.roots, ServerName: "shop.test"})
	_, err := fmt.Fprintf(secure, "GET %s HTTP/1.1\r\nHost: shop.test\r\n\r\n", path)
	if err != nil {
		return "", err
	}
	res, err := http.ReadResponse(bufio.NewReader(secure), nil)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return "", errors.New(res.Status)
	}
	body, err := io.ReadAll(res.Body)
	return string(body), err
}

func (s visitedSite) visit(from, path string) (string, error) {
	c, err := s.connect(from)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return s.request(c, path)
}

// awaitCount waits until a metric whose name matches the pattern is above zero.
func (s visitedSite) awaitCount(pattern string) {
	s.t.Helper()
	line := regexp.MustCompile(`(?m)^meshnode_` + pattern + `(\{.*\})? [1-9]`)
	lab.Eventually(s.t, 8*time.Second, func() error {
		req, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.node.URL(7947, "/metrics"), nil)
		if err != nil {
			return err
		}
		res, err := s.lab.Client(true).Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		text, err := io.ReadAll(res.Body)
		if err == nil && !line.Match(text) {
			return fmt.Errorf("%s is zero", pattern)
		}
		return err
	})
}

func TestUnfinishedHandshakesKeepNobodyOut(t *testing.T) {
	lab.Beside(t)
	for _, besidePassthrough := range []bool{false, true} { // such an app makes the node wait for the host name first
		t.Run(fmt.Sprint("passthrough=", besidePassthrough), func(t *testing.T) {
			lab.Beside(t)
			s := startVisitedSite(t, lab.App(t, "plain.js"))
			if besidePassthrough {
				dir := t.TempDir()
				lab.SelfSigned(t, dir, "own.test")
				s.node.Must("start", "-n", "own", "-i", "1", "-host", "own.test", "-tls", "passthrough", "-env", "CERTS="+dir,
					lab.App(t, "tls.js"))
			}
			for range 1100 {
				c, err := s.connect(firstVisitor)
				if err != nil {
					t.Fatal(err)
				}
				_, _ = c.Write([]byte{22}) // the first byte of a handshake; the server may have closed already
			}
			_, err := s.visit(secondVisitor, "/")
			if err != nil {
				t.Fatalf("another visitor: %v", err)
			}
			s.awaitCount("tls_handshakes_evicted_total")
			lab.Eventually(t, 4*time.Second, func() error { // a colleague in the same office, long before the handshakes time out
				_, err := s.visit(firstVisitor, "/")
				return err
			})
		})
	}
}

func TestIdleConnectionsDoNotUseUpTheDescriptors(t *testing.T) {
	lab.Beside(t)
	const descriptors = 256
	s := startVisitedSite(t, lab.App(t, "plain.js"))
	err := unix.Prlimit(s.node.Inner(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: descriptors, Max: descriptors}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var held []net.Conn
	for range descriptors {
		c, err := s.connect(firstVisitor)
		if err == nil {
			_, err = s.request(c, "/")
		}
		if err == nil {
			held = append(held, c)
		}
	}
	if len(held) == 0 || len(held) == descriptors {
		t.Fatalf("%d connections are open, want the limit reached", len(held))
	}
	for range 10 {
		c, err := s.connect(secondVisitor)
		if err == nil {
			_, err = s.request(c, "/")
		}
		if err != nil {
			t.Fatalf("another visitor: %v", err)
		}
	}
	_, err = io.ReadAll(held[0])
	if !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("the oldest connection ended with %v, want a reset", err)
	}
	s.awaitCount("connections_evicted_total")
}

func TestRequestKeepsItsClient(t *testing.T) {
	lab.Beside(t)
	for _, framework := range []string{"none", "express"} {
		t.Run(framework, func(t *testing.T) {
			lab.Beside(t)
			_, err := os.Stat(lab.App(t, "node_modules/express"))
			if framework == "express" && err != nil {
				t.Fatalf("run npm ci in e2e/apps: %v", err)
			}
			s := startVisitedSite(t, "-env", "FRAMEWORK="+framework, lab.App(t, "audit.js"))
			want := ""
			for i, from := range []string{firstVisitor, secondVisitor, firstVisitor, secondVisitor} {
				want += fmt.Sprintf("/%d %s\n", i, from)
				got, err := s.visit(from, fmt.Sprint("/", i))
				if err != nil || got != want {
					t.Fatalf("the log has %q, %v, want %q", got, err, want)
				}
			}
		})
	}
}
