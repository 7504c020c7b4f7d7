package web

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"meshnode/balancer/web/http1/vectors"
)

// Real HTTP servers find the same request boundaries as the proxy, so no request can be smuggled. Refused requests reach no worker.
func testWorkersReadTheSame(t *testing.T, at topology) {
	for name, start := range map[string]func(*testing.T, *site){"net-http": startNetHTTP, "node": startNodeJS, "gunicorn": startGunicorn} {
		t.Run(name, func(t *testing.T) {
			s := at.site(t)
			s.arrival.Store(&Incoming{App: "shop"})
			start(t, s)
			served := 0
			next := func() string { served++; return fmt.Sprintf("%d GET /next a ", served) }
			for _, v := range vectors.All() {
				var want []string
				if _, err := strconv.Atoi(v.Want); err == nil {
					want = []string{v.Want}
				} else {
					served++
					want = []string{fmt.Sprintf("%d %s", served, v.Want), next()}
				}
				if got := s.collectResponses(t, v.Bytes); strings.Join(got, "|") != strings.Join(want, "|") {
					t.Errorf("%s: %q, want %q", v.Name, got, want)
				}
			}
			if got := s.collectResponses(t, ""); len(got) != 1 || got[0] != next() {
				t.Errorf("after all of them: %q", got)
			}
		})
	}
}

// collectResponses sends raw and one more request. It returns the body of each response, or its status if that is not 200.
func (s *site) collectResponses(t *testing.T, raw string) (all []string) {
	t.Helper()
	r := bufio.NewReader(strings.NewReader(s.fetch(raw + "GET /next HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")))
	for {
		res, err := http.ReadResponse(r, nil)
		if err != nil {
			if !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Error(err)
			}
			return all
		}
		body, err := io.ReadAll(res.Body)
		if err != nil {
			t.Error(err)
		}
		if res.StatusCode != http.StatusOK {
			body = []byte(strconv.Itoa(res.StatusCode))
		}
		all = append(all, string(body))
	}
}

func startNetHTTP(_ *testing.T, s *site) {
	n := 0
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		n++
		fmt.Fprintf(w, "%d %s %s %s %s", n, r.Method, r.RequestURI, strings.ToLower(r.Host), b)
	})
}

func startNodeJS(t *testing.T, s *site) {
	startProcess(t, s, nil, "node", "-e", `let n = 0;
		require('http').createServer(async (req, res) => {
			let body = '';
			for await (const b of req) body += b;
			res.end([++n, req.method, req.url, (req.headers.host || '').toLowerCase(), body].join(' '));
		}).listen({ fd: 3 });`)
}

func startGunicorn(t *testing.T, s *site) {
	dir := t.TempDir()
	script := `n = 0
def app(env, start):
    global n
    n += 1
    body = env['wsgi.input'].read().decode()
    text = ' '.join([str(n), env['REQUEST_METHOD'], env['RAW_URI'], env.get('HTTP_HOST', '').lower(), body]).encode()
    start('200 OK', [('Content-Length', str(len(text)))])
    return [text]
`
	if err := os.WriteFile(filepath.Join(dir, "readers.py"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	startProcess(t, s, []string{"PYTHONDONTWRITEBYTECODE=1"}, "gunicorn", "--chdir", dir, "-b", "fd://3", "readers:app")
}

// startProcess starts a worker that has its listening socket as descriptor 3.
func startProcess(t *testing.T, s *site, env []string, program string, args ...string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("no %s in PATH, whose reading is to be compared", program)
	}
	ln := s.listenAsWorker("w")
	defer ln.Close()
	f, err := ln.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.ExtraFiles, cmd.Stderr = append(os.Environ(), env...), []*os.File{f}, t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // not SIGKILL: gunicorn must stop its child
		_ = cmd.Wait()
	})
}
