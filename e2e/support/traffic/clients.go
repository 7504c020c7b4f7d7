package traffic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// ClientIP is the address that requests of the lab's client come from.
func ClientIP(h *lab.Host) string {
	if strings.HasPrefix(h.IP, "127.") {
		return "127.0.0.1"
	}
	return h.IP[:strings.LastIndexByte(h.IP, '.')] + ".254"
}

// DialUDP returns a connected UDP socket, which receives replies only from the address that it sends to.
func DialUDP(t *testing.T, l *lab.Lab, n *lab.Node, port int) net.Conn {
	t.Helper()
	c, err := l.DialContext(context.Background(), "udp", fmt.Sprintf("%s:%d", n.IP, port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// queryUDP sends a datagram, with retries, and returns the responder's identity. Each query has a unique text, so that a late reply to an
// earlier query is ignored.
func queryUDP(c net.Conn, limit time.Duration) (string, error) {
	b := make([]byte, 512)
	query := fmt.Sprintf("who?%d", time.Now().UnixNano())
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); {
		if _, err := c.Write([]byte(query)); err != nil && !strings.Contains(err.Error(), "refused") {
			return "", err
		}
		_ = c.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
		for {
			k, err := c.Read(b)
			if err != nil {
				break
			}
			if echoed, responder, _ := strings.Cut(string(b[:k]), " "); echoed == query {
				return responder, nil
			}
		}
	}
	return "", errors.New("no answer")
}

// UDPResponder sends a datagram and returns the responder's identity. It fails the test if there is no reply.
func UDPResponder(t *testing.T, c net.Conn) string {
	t.Helper()
	out, err := queryUDP(c, 15*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// GetText sends a GET and returns the version field of the test app's response.
func GetText(c *http.Client, url string) (string, error) {
	a, err := lab.Get(c, url)
	return a.Version, err
}

// AskSite returns the body with which a site answers a GET for a host name.
func AskSite(ctx context.Context, l *lab.Lab, url, host string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	req.Host = host
	res, err := l.Client(true).Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return string(b), err
}

// CheckAnswer returns an error unless the response body contains want. An empty host means the URL's host.
func CheckAnswer(t *testing.T, c *http.Client, url, host, want string) error {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	r.Host = host
	res, err := c.Do(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	got, err := io.ReadAll(res.Body)
	if err == nil && !strings.Contains(string(got), want) {
		err = fmt.Errorf("%s %s: %s %q, want %q", host, url, res.Status, got, want)
	}
	return err
}

// Exchange is a request and the expected start of its response.
type Exchange struct {
	Host, Path, From, Login, Body string
	Upgrades                      bool
	Want                          string
}

// Send sends the request to port 80 of n. It returns the status, Location and body as one string, and the headers.
func (c Exchange) Send(client *http.Client, n *lab.Node) (string, http.Header, error) {
	method := http.MethodGet
	if c.Body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(context.Background(), method, n.URL(80, c.Path), strings.NewReader(c.Body))
	if err != nil {
		return "", nil, err
	}
	req.Host = c.Host
	if c.From != "" {
		req.Header.Set("X-Forwarded-For", c.From)
	}
	if user, password, ok := strings.Cut(c.Login, ":"); ok {
		req.SetBasicAuth(user, password)
	}
	if c.Upgrades {
		req.Header.Set("Connection", "Upgrade")
		req.Header.Set("Upgrade", "echo")
	}
	res, err := client.Do(req)
	if err != nil {
		return "", nil, err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return strings.TrimSpace(fmt.Sprint(res.StatusCode, " ", res.Header.Get("Location"), string(b))), res.Header, err
}

// Percentile returns the time below which the given percentage of all times lie.
func Percentile(all []time.Duration, percent int) time.Duration {
	return slices.Sorted(slices.Values(all))[len(all)*percent/100].Round(time.Microsecond)
}
