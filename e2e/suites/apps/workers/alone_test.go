package workers

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// A program that listens on port 80 itself becomes a site without losing a request. If a site cannot reach its program, status explains
// why.
func TestPortsOfProgramsThatServedAlone(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	n := l.Host(1).Start()
	n.Voters(30*time.Second, 1, 1)
	dir := lab.AppDir(t)
	lab.SelfSigned(t, dir, "site.test")
	app := filepath.Join(dir, "app.js")
	if err := os.WriteFile(app, []byte(`
const at = process.env.AT, end = (q, r) => r.end('up'), read = name => require('fs').readFileSync(__dirname + '/' + name)
const server = process.env.TLS ? require('https').createServer({ key: read('key.pem'), cert: read('cert.pem') }, end) : require('http').createServer(end)
server.listen(at === 'socket' ? __dirname + '/app.sock' : +at)`), 0o644); err != nil {
		t.Fatal(err)
	}
	get := func(host string) string {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, l.Host(1).URL(80, "/"), nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = host
		response, err := l.Client(true).Do(request)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		return response.Status
	}
	n.Must("start", "-n", "shop", "-i", "2", "-env", "AT=80", app)
	lost, stop, done := "", make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-stop:
				return
			default:
			}
			if got := get("site.test"); got != "200 OK" {
				lost = got
			}
		}
	}()
	n.Must("start", "-replace", "-n", "shop", "-i", "2", "-env", "AT=80", "-host", "site.test", "-tls", "off", app)
	lab.Eventually(t, 20*time.Second, func() error { // port 80 becomes the shared site port
		if got := get("other.test"); got != "404 Not Found" {
			return fmt.Errorf("other.test: %s", got)
		}
		return nil
	})
	close(stop)
	if <-done; lost != "" {
		t.Errorf("a client got %s", lost)
	}
	if r := n.Run("status"); strings.Contains(r.Out, "Warnings") {
		t.Error(r.Out)
	}
	n.Must("delete", "shop")
	for _, c := range []struct{ env, want string }{{"AT=socket", "listens on no port"}, {"AT=0", "listens on no port"}, {"AT=3443", "speaks TLS itself"}} {
		args := []string{"-n", "app", "-i", "1", "-env", c.env, "-host", "site.test", "-tls", "off"}
		if c.env == "AT=3443" {
			args = append(args, "-env", "TLS=1")
		}
		n.Must("start", append(args, app)...)
		lab.Eventually(t, 20*time.Second, func() error {
			got := get("site.test")
			if r := n.Run("status"); !strings.Contains(r.Out, c.want) {
				return fmt.Errorf("%s: clients get %s, and status says\n%s", c.env, got, r.Out)
			}
			return nil
		})
		n.Must("delete", "app")
	}
}
