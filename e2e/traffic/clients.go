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

// Asker is a client of datagrams, connected: the kernel lets in nothing but answers from the address it sends to.
func Asker(t *testing.T, l *lab.Lab, n *lab.Node, port int) net.Conn {
	t.Helper()
	c, err := l.DialContext(context.Background(), "udp", fmt.Sprintf("%s:%d", n.IP, port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// asked sends a datagram, again after a while as clients do, and returns who answered. Each question has its own text: who was slow to answer the last one must not
// be taken for who answers this one.
func asked(c net.Conn, limit time.Duration) (string, error) {
	b := make([]byte, 512)
	question := fmt.Sprintf("who?%d", time.Now().UnixNano())
	for over := time.Now().Add(limit); time.Now().Before(over); {
		if _, err := c.Write([]byte(question)); err != nil && !strings.Contains(err.Error(), "refused") {
			return "", err
		}
		_ = c.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
		for {
			k, err := c.Read(b)
			if err != nil {
				break
			}
			if to, who, _ := strings.Cut(string(b[:k]), " "); to == question {
				return who, nil
			}
		}
	}
	return "", errors.New("no answer")
}

// Who is asked, with a failed test for no answer.
func Who(t *testing.T, c net.Conn) string {
	t.Helper()
	out, err := asked(c, 15*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// GetText returns the body of the answer to a GET.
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

// CheckAnswer fails unless a request is answered with the text. An empty host stands for that of the URL.
func CheckAnswer(t *testing.T, c *http.Client, url, host, want string) error {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	r.Host = host
	answer, err := c.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	got, err := io.ReadAll(answer.Body)
	if err == nil && !strings.Contains(string(got), want) {
		err = fmt.Errorf("%s %s: %s %q, want %q", host, url, answer.Status, got, want)
	}
	return err
}

// Exchange is a request, and how its answer begins.
type Exchange struct {
	Host, Path, From, Login, Body string
	Upgrades                      bool
	Want                          string
}

// Ask has a client in the situation ask a server.
func (c Exchange) Ask(client *http.Client, n *lab.Node) (string, http.Header, error) {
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
