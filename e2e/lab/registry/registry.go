package registry

import (
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// StartCluster starts servers whose only way out is a proxy to the registry that this machine's npm uses.
func StartCluster(t *testing.T, servers int) (*lab.Lab, []*lab.Node) {
	t.Helper()
	if !suite.Full() {
		t.Skip("needs npm's registry, which only a suite at full size uses")
	}
	out, err := exec.CommandContext(t.Context(), "npm", "config", "get", "registry").Output()
	registry, parseErr := url.Parse(strings.TrimSpace(string(out)))
	if err != nil || parseErr != nil {
		t.Fatalf("npm names the registry %q: %v", out, err)
	}
	l := lab.New(t, servers)
	proxy := serve(t, l, tunnelTo(registry.Hostname()))
	if _, err := os.Stat(systemCertificates); err == nil {
		t.Setenv("NODE_EXTRA_CA_CERTS", systemCertificates)
	}
	for _, name := range []string{"npm_config_registry", "YARN_REGISTRY", "YARN_NPM_REGISTRY_SERVER"} {
		t.Setenv(name, strings.TrimSuffix(registry.String(), "/"))
	}
	var nodes []*lab.Node
	for i := range servers {
		n := l.Host(i+1).Prepare("-join", l.Host(1).IP+":7946")
		n.Env = []string{"HTTPS_PROXY=" + proxy, "YARN_HTTPS_PROXY=" + proxy, "NEXT_TELEMETRY_DISABLED=1"}
		n.Restart()
		nodes = append(nodes, n)
	}
	nodes[0].Voters(30*time.Second, servers, 1)
	return l, nodes
}

// serve returns the URL at which the lab's servers reach a handler.
func serve(t *testing.T, l *lab.Lab, handler http.Handler) string {
	t.Helper()
	var listener net.Listener
	if err := l.Inside(func() (err error) {
		listener, err = new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(traffic.ClientIP(l.Host(1)), "0"))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
	return "http://" + listener.Addr().String()
}

const systemCertificates = "/etc/ssl/certs/ca-certificates.crt"

// tunnelTo answers CONNECT for one host, and refuses all else.
func tunnelTo(host string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.URL.Hostname() != host {
			http.Error(w, "only the registry", http.StatusForbidden)
			return
		}
		out, err := net.DialTimeout("tcp", r.Host, time.Minute)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		defer out.Close()
		in, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer in.Close()
		_, _ = io.WriteString(in, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(out, buffered)
			out.Close()
		}()
		_, _ = io.Copy(in, out)
	}
}
