package imports

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// clientIPs are the source addresses of requests: the server itself, two private addresses and a public one.
var clientIPs = []string{"127.0.0.1", "10.0.0.5", "192.168.1.20", "203.0.113.9"}

// configuration is an NGINX configuration, with everything needed to run it in a temporary folder.
type configuration struct {
	path, text string
	dir        string   // prefix for absolute paths
	roots      []string // folders of static files
	hosts      []string
	containers []string
	programs   []string // name=address of each
	cert, key  string   // empty where no site has TLS
	skip       string
	closed     bool     // the import blocked part of the site
	hides      bool     // some paths are hidden behind a 404
	plainHosts []string // host names not served over TLS
	isolated   bool     // a program had no port of its own
}

var (
	rootLine     = regexp.MustCompile(`(?m)^\s*(?:root|alias)\s+("[^"]+"|[^;\s]+);`)
	nameLine     = regexp.MustCompile(`(?m)^\s*server_name\s+([^;]+);`)
	upstreamText = regexp.MustCompile(`(?s)upstream\s+(\S+)\s*\{(.*?)\}`)
	serverLine   = regexp.MustCompile(`(?m)^\s*server\s+([^;\s{]+)[^;{]*;`)
	passLine     = regexp.MustCompile(`proxy_pass\s+https?://(unix:[^:;]+|[^/;]+)`)
	// movedFolders matches folders to relocate, because they exist on this machine or must not be touched.
	movedFolders = regexp.MustCompile(`/(?:etc/(?:letsencrypt|ssl|nginx)|var/www|srv|home|opt|app|run|usr/share/nginx)\b`)
)

func readConfiguration(t *testing.T, path string) *configuration {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	c := &configuration{text: expandIncludes(t, filepath.Dir(path), string(text)), dir: t.TempDir()}
	if err := os.Chmod(c.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	c.path, _ = filepath.Abs(path)
	if m := regexp.MustCompile(`(?m)^# not over TLS: (.*)`).FindStringSubmatch(c.text); m != nil {
		c.plainHosts = strings.Fields(m[1])
	}
	c.hides = strings.Contains(c.text, "return 404") && !strings.Contains(c.text, "return 404; # managed")
	if m := regexp.MustCompile(`(?m)^# not beside NGINX: (.*)`).FindStringSubmatch(c.text); m != nil {
		c.skip = m[1]
	}
	for _, m := range rootLine.FindAllStringSubmatch(c.text, -1) {
		c.roots = append(c.roots, strings.Trim(m[1], `"`))
	}
	for _, m := range nameLine.FindAllStringSubmatch(c.text, -1) {
		for _, name := range strings.Fields(m[1]) {
			if name = strings.Replace(name, "*", "any", 1); !strings.ContainsAny(name, "~_$\"") && !slices.Contains(c.hosts, name) {
				c.hosts = append(c.hosts, strings.TrimPrefix(name, "."))
			}
		}
	}
	c.findPrograms()
	if regexp.MustCompile(`\bssl\b|443`).MatchString(c.text) {
		c.cert, c.key = filepath.Join(c.dir, "cert.pem"), filepath.Join(c.dir, "key.pem")
		lab.SelfSigned(t, c.dir, append(slices.Clone(c.hosts), "localhost")...)
	}
	c.writeFiles(t)
	return c
}

// withEffectiveHost treats a TLS request for a host without TLS as a request for an unknown host.
func (c *configuration) withEffectiveHost(r request) request {
	if r.secure && slices.Contains(c.plainHosts, r.host) {
		r.host = unknownHost
	}
	return r
}

// expandIncludes replaces relative include directives with the contents of their files.
func expandIncludes(t *testing.T, dir, text string) string {
	t.Helper()
	return regexp.MustCompile(`include\s+([a-z][^;\s]*/[^;\s]+);`).ReplaceAllStringFunc(text, func(line string) string {
		files, err := filepath.Glob(filepath.Join(dir, strings.TrimSuffix(strings.Fields(line)[1], ";")))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: %v", line, err)
		}
		out := ""
		for _, file := range files {
			more, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			out += expandIncludes(t, dir, string(more))
		}
		return out
	})
}

// findPrograms finds where the configuration expects programs. All servers of an upstream count as one program.
func (c *configuration) findPrograms() {
	upstreams := map[string]bool{}
	add := func(name, addr string) {
		if socket, ok := strings.CutPrefix(addr, "unix:"); ok {
			c.programs = append(c.programs, name+"="+c.relocate(socket))
			return
		}
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			host, port = addr, "80"
		}
		if host == "localhost" || net.ParseIP(host) != nil {
			host = "127.0.0.1"
		} else if i := slices.Index(c.containers, host); i < 0 {
			c.containers = append(c.containers, host)
		}
		if i := slices.Index(c.containers, host); i >= 0 {
			host = containerIP(i)
		}
		if one := name + "=" + net.JoinHostPort(host, port); !slices.ContainsFunc(c.programs, func(p string) bool { return strings.HasSuffix(p, one[strings.Index(one, "="):]) }) {
			c.programs = append(c.programs, one)
		}
	}
	for _, u := range upstreamText.FindAllStringSubmatch(c.text, -1) {
		upstreams[u[1]] = true
		all := serverLine.FindAllStringSubmatch(u[2], -1)
		for _, m := range all {
			add(programAt(all[0][1]), m[1])
		}
	}
	for _, m := range passLine.FindAllStringSubmatch(c.text, -1) {
		if !upstreams[m[1]] && !strings.Contains(m[1], "$") {
			add(programAt(m[1]), m[1])
		}
	}
}

func containerIP(i int) string { return fmt.Sprintf("127.0.1.%d", i+1) }

// programAt names the program at an address as programOf does.
func programAt(addr string) string {
	if socket, ok := strings.CutPrefix(addr, "unix:"); ok {
		return path.Clean(socket)
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		host, port = addr, "80"
	}
	if host == "localhost" || net.ParseIP(host) != nil {
		return port
	}
	return host
}

// relocate moves the absolute paths in text below c.dir.
func (c *configuration) relocate(text string) string {
	return movedFolders.ReplaceAllStringFunc(text, func(p string) string { return c.dir + p })
}

// writeFiles puts the same files into each folder that is served, and users into the password files.
func (c *configuration) writeFiles(t *testing.T) {
	t.Helper()
	write := func(path, text string) {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, root := range c.roots {
		at := c.relocate(root)
		if ext := filepath.Ext(at); ext != "" && !strings.HasSuffix(root, "/") && len(ext) < 6 {
			write(at, root)
			continue
		}
		for _, name := range []string{"index.html", "404.html", "50x.html", "about.html", "docs/index.html", "assets/app.css", "static/app.css", "media/a.txt", "uploads/a.txt", ".env", ".git/config", "robots.txt"} {
			write(filepath.Join(at, name), root+" "+name)
		}
	}
	for _, m := range regexp.MustCompile(`auth_basic_user_file\s+([^;]+);`).FindAllStringSubmatch(c.text, -1) {
		file := c.relocate(m[1])
		if !filepath.IsAbs(file) {
			file = filepath.Join(c.dir, file)
		}
		write(file, "ann:{SHA}L55TUjtiq8FBorTWAZ0jy6g129A=\n") // of "correct horse"
	}
}

// nginxHost is the host with NGINX and the programs behind it.
type nginxHost struct {
	t *testing.T
	l *lab.Lab
	*lab.Host
}

var strippedLines = regexp.MustCompile(
	`(?m)^\s*(?:user|pid|error_log|access_log|daemon|worker_processes|load_module)\s[^;]*;|` +
		`ssl_(?:certificate|certificate_key|dhparam|trusted_certificate|stapling|stapling_verify)\s[^;]*;|` +
		`include\s[^;]*(?:options-ssl-nginx\.conf|mime\.types|modules-enabled)[^;]*;`)

// serve runs NGINX with a configuration until the end of the test.
func (h *nginxHost) serve(c *configuration) {
	h.t.Helper()
	for i, name := range c.containers {
		h.AddHostsEntry(containerIP(i), name)
	}
	text := strings.ReplaceAll(c.relocate(strippedLines.ReplaceAllString(c.text, "")), "include proxy_params;",
		"proxy_set_header Host $host; proxy_set_header X-Real-IP $remote_addr;")
	head := fmt.Sprintf("daemon off; pid %s/pid; error_log stderr crit; worker_processes 1; user root;\n", c.dir)
	http := "include /etc/nginx/mime.types; access_log off;\n"
	for _, one := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		http += fmt.Sprintf("%s_temp_path %s/%s;\n", one, c.dir, one)
	}
	if c.cert != "" {
		http += fmt.Sprintf("ssl_certificate %s; ssl_certificate_key %s;\n", c.cert, c.key)
	}
	if begin := regexp.MustCompile(`(?m)^\s*http\s*\{`); begin.MatchString(text) {
		text = begin.ReplaceAllString(text, "http {\n"+http)
	} else {
		text = "http {\n" + http + text + "\n}\n"
	}
	if !regexp.MustCompile(`(?m)^\s*events\s*\{`).MatchString(text) {
		head += "events {}\n"
	}
	conf := filepath.Join(c.dir, "nginx.conf")
	if err := os.WriteFile(conf, []byte(head+text), 0o644); err != nil {
		h.t.Fatal(err)
	}
	for _, p := range c.programs {
		if at := strings.Index(p, "=/"); at >= 0 {
			_ = os.MkdirAll(filepath.Dir(p[at+1:]), 0o755)
		}
	}
	if len(c.programs) > 0 {
		h.run("listens", len(c.programs), "node", append([]string{lab.App(h.t, "heard.js")}, c.programs...)...)
	}
	h.run("", 0, "nginx", "-p", c.dir, "-e", "stderr", "-c", conf)
	h.awaitListening()
}

// run starts a program on the host and waits until it has printed word the given number of times. The program ends with the test.
func (h *nginxHost) run(word string, times int, name string, args ...string) {
	h.t.Helper()
	cmd := h.Command(name, args...)
	out, err := cmd.StdoutPipe()
	cmd.Stderr = os.Stderr
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	for lines := bufio.NewScanner(out); times > 0; times-- {
		if !lines.Scan() || lines.Text() != word {
			h.t.Fatalf("%s: %s %v", name, lines.Text(), lines.Err())
		}
	}
}

func (h *nginxHost) awaitListening() {
	h.t.Helper()
	lab.Eventually(h.t, 10*time.Second, func() error {
		var err error
		for _, port := range []string{"80", "443"} {
			var c net.Conn
			if c, err = h.l.DialAs(context.Background(), "127.0.0.1", h.Host, port); err == nil {
				return c.Close()
			}
		}
		return err
	})
}

// request is sent to both NGINX and meshnode.
type request struct {
	method, host, path, from string
	secure, user             bool
}

func (r request) String() string {
	scheme := "http"
	if r.secure {
		scheme = "https"
	}
	return fmt.Sprintf("%s %s://%s%s from %s%s", r.method, scheme, r.host, r.path, r.from, map[bool]string{true: " as ann"}[r.user])
}

type response struct {
	status, class  int // class is status/100, or 4 if the connection was refused or closed
	location       string
	servedBy       string            // program or file; empty for the server itself
	path           string            // as the program received it
	requestHeaders map[string]string // as the program received them
	header         http.Header
}

func (a response) String() string {
	return strings.Join(strings.Fields(fmt.Sprintf("%d %s %s %s", a.status, a.location, a.servedBy, a.path)), " ")
}

// browser sends requests to a host over keep-alive connections.
type browser struct {
	t     *testing.T
	l     *lab.Lab
	h     *lab.Host
	port  string // overrides port 80 if set
	conns map[string]*bufio.ReadWriter
	open  []net.Conn
}

func newBrowser(t *testing.T, l *lab.Lab, h *lab.Host) *browser {
	return &browser{t: t, l: l, h: h, conns: map[string]*bufio.ReadWriter{}}
}

func (b *browser) close() {
	for _, c := range b.open {
		_ = c.Close()
	}
}

func (b *browser) conn(r request) (*bufio.ReadWriter, string, error) {
	key := fmt.Sprint(r.from, r.secure)
	port := cmp.Or(b.port, "80")
	if r.secure {
		key, port = key+r.host, "443"
	}
	if c := b.conns[key]; c != nil {
		return c, key, nil
	}
	c, err := b.l.DialAs(b.t.Context(), r.from, b.h, port)
	if err != nil {
		return nil, key, err
	}
	b.open = append(b.open, c)
	_ = c.SetDeadline(time.Now().Add(2 * time.Minute))
	if r.secure {
		c = tls.Client(c, &tls.Config{ServerName: r.host, InsecureSkipVerify: true}) //nolint:gosec // whose certificate comes is not the question
	}
	b.conns[key] = bufio.NewReadWriter(bufio.NewReader(c), bufio.NewWriter(c))
	return b.conns[key], key, nil
}

// send writes the request verbatim. It reconnects once if the connection was closed since the last response.
func (b *browser) send(r request) response {
	for attempt := range 2 {
		c, key, err := b.conn(r)
		if err != nil {
			return response{class: 4}
		}
		user := ""
		if r.user {
			user = "Authorization: Basic YW5uOmNvcnJlY3QgaG9yc2U=\r\n"
		}
		_, _ = fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: 0\r\nX-Auth-User: %s\r\n\r\n", r.method, r.path, r.host, user, forged)
		_ = c.Flush()
		res, err := http.ReadResponse(c.Reader, &http.Request{Method: r.method})
		if err != nil {
			delete(b.conns, key)
			if attempt == 0 {
				continue
			}
			return response{class: 4}
		}
		if res.Close {
			delete(b.conns, key)
		}
		return readResponse(res)
	}
	return response{class: 4}
}

func readResponse(res *http.Response) response {
	body, _ := io.ReadAll(res.Body)
	a := response{status: res.StatusCode, class: res.StatusCode / 100, location: res.Header.Get("Location"), header: res.Header}
	var echoed struct {
		Backend, Path string
		Headers       map[string]string
	}
	switch {
	case json.Unmarshal(body, &echoed) == nil && echoed.Backend != "":
		a.servedBy, a.path, a.requestHeaders = echoed.Backend, echoed.Path, echoed.Headers
	case strings.HasPrefix(string(body), "/"):
		a.servedBy = "file " + string(body)
	}
	return a
}

// canonicalPath strips the query, then unescapes and cleans the path.
func canonicalPath(p string) string {
	p, _, _ = strings.Cut(p, "?")
	if out, err := url.PathUnescape(p); err == nil {
		p = out
	}
	return path.Clean("/" + p)
}
