package workers

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// startSiteBehindProxy starts one worker that responds with the client address, which the test sets through X-Forwarded-For.
func startSiteBehindProxy(t *testing.T) (*lab.Node, *http.Client) {
	t.Helper()
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	n.Must("start", "-n", "web", "-i", "1", "-protocol", "http", "-trusted-proxy", "0.0.0.0/0", lab.App(t, "plain.js"))
	return n, l.Client(false)
}

func checkClientAddress(t *testing.T, client *http.Client, url, address string, header http.Header) {
	t.Helper()
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	request.Header = header
	request.Header.Set("X-Forwarded-For", address)
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil || !strings.Contains(string(body), address) {
		t.Errorf("the app sees %s for %s, %v", body, address, err)
	}
}

// After an upgrade, the node must learn again that the worker can read the client address from a request header. Until then, however long
// the app is idle, no client may appear with another client's address.
func TestClientAddressesAfterAnUpgrade(t *testing.T) {
	n, client := startSiteBehindProxy(t)
	workers, err := n.Workers()
	if err != nil {
		t.Fatal(err)
	}
	for _, idle := range []bool{false, true} {
		if n.Must("upgrade", fixture.Another(t, "meshnode-next")); idle {
			awaitIdle(t, workers[0].PID)
		}
		for _, address := range []string{"198.51.100.1", "198.51.100.2", "198.51.100.3"} {
			checkClientAddress(t, client, n.URL(3000, "/"), address, http.Header{})
		}
	}
}

// An app without WebSockets treats an upgrade request like any other and keeps the connection open. That connection carries the first
// client's address, which the next client must not inherit.
func TestClientAddressesAfterADeclinedWebSocket(t *testing.T) {
	n, client := startSiteBehindProxy(t)
	checkClientAddress(t, client, n.URL(3000, "/"), "198.51.100.1", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"},
		"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"dGhlIHNhbXBsZSBub25jZQ=="}})
	checkClientAddress(t, client, n.URL(3000, "/"), "198.51.100.2", http.Header{})
}
