package sites

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// requirement is a MUST of RFC 9110 or 9112, with an exchange that shows whether it is met.
//
// In all messages \n stands for CR LF, and {LF} for a bare LF. {files} is each host that serves files, and {tag} the entity tag of
// /digits.txt. In patterns … matches any text, {now} a current date in the preferred format, and gzip(text) a compressed body.
type requirement struct {
	section   string
	rule      string
	deviation string // why the row deliberately deviates from the RFC

	request string
	rest    string // sent after the first response header has arrived
	secure  bool   // over TLS, where a closed connection must end with a closure alert

	early  string // sent by the worker after it has read the request header
	answer string // sent by the worker after it has read the whole request; defaults to okAnswer
	hangUp bool   // the worker then closes its connection, and answer has no default

	want         string // pattern for everything that the client receives
	lacks        string // case-insensitive regexp that the received text must not match
	end          connState
	forwarded    string // pattern for everything that the worker receives; empty = nothing, or unchecked if answer is set
	workerClosed bool   // the server closes its connection to the worker
}

// connState is the state of the client's connection after the response.
type connState string

const (
	staysOpen connState = ""
	closes    connState = "closed"
	resets    connState = "reset"
	truncates connState = "closed without a closure alert"
)

// The MUSTs that have no row, because they cannot apply:
//
//	RFC 9110
//	2.2, 2.4, 6.2                 general conformance, which is what all rows are about
//	4.2.2, 4.3.4                  clients of https: workers are asked without TLS
//	6.5.2, 16                     definitions and registrations of fields, methods and codings
//	6.6.1, 8.8.2.1 (in part)      servers without a clock
//	8.7, 9.2.1, 9.3.4             origins that store or change resources: files are only read
//	9.3.6, 8.6 (in part)          tunnels: CONNECT is refused
//	9.3.7 (content), 9.3.8, 10.1.3, 10.1.5, 10.2.2, 12.4.2, 12.5.4, 13.1.5 (in part), 14.3, 14.4 (in part), 15.3.7.3, 15.4.8
//	                              user agents and caches: the server makes no request of its own, and stores no answer
//	11.7.1, 15.5.8, 12.5.3, 15.3.6  407, 415 and 205, which the server never generates
//	13.1.5 (in part)              resources without ranges: every file has them
//	RFC 9112
//	3.2.2 (in part), 3.2.3        clients of a forward proxy
//	6.1, 6.3 (in part)            answers to CONNECT, and transfer codings other than chunked, which are never applied
//	7.3, 10.1                     registrations, and the media type message/http
//	9.2, 9.3.2 (in part)          clients that pipeline: a connection to a worker carries one request at a time
//	9.3, 9.8 (in part)            parties without persistent connections, and clients of TLS
func requirements() []requirement {
	return slices.Concat(
		syntaxRules(), fieldRules(), forwardingRules(), upgradeRules(), contentRules(), methodRules(), statusRules(),
		validatorRules(), preconditionRules(), rangeRules(),
		startLineRules(), fieldLineRules(), requestFramingRules(), responseFramingRules(), chunkRules(), connectionRules(),
	)
}

// Every requirement holds on the server that runs the workers, and on a server that forwards to it.
func TestHTTPRequirements(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	sites, nodes := startRFCSites(t)
	for i, place := range []string{"local", "remote"} {
		for _, row := range requirements() {
			t.Run(place+"/"+row.section+" "+row.rule, func(t *testing.T) {
				hosts := []string{"app.test"}
				if strings.Contains(row.request, "{files}") {
					hosts = append(hosts, "static.test")
				}
				for _, host := range hosts {
					if err := sites.check(nodes[i], row, host); err != nil {
						t.Errorf("request %.300q: %v", sites.expand(row.request, host), err)
						if row.deviation != "" {
							t.Log("the row deviates from the RFC: " + row.deviation)
						}
					}
				}
			})
		}
	}
}

const rfcAppFile = `const site = { cwd: __dirname, instances: 1, total: 1, on: { node: 'h1' }, tls: 'off',
  redirects: { '/last': '/done' } };
const worker = { ...site, script: %q };
module.exports = { apps: [
  { ...worker, name: 'app', env: { PORT: 3000 }, hosts: ['app.test', '*.app.test'], root: 'public',
    redirects: { ...site.redirects, '/old': '/new' },
    locations: { '/private': { basic_auth: { ann: 'secret' } }, '/api': { strip_path: true }, '/small': { max_body: 3 } } },
  { ...worker, name: 'zip', env: { PORT: 3001 }, hosts: 'zip.test', root: 'public', compress: true },
  { ...worker, name: 'secure', env: { PORT: 3002 }, hosts: 'secure.test', tls: 'manual' },
  { ...site, name: 'static', hosts: 'static.test', root: 'public', compress: true },
] }`

// rfcSites holds the sites under test. The test controls their workers through files in dir.
type rfcSites struct {
	lab   *lab.Lab
	dir   string
	roots *x509.CertPool
	etag  string
	plans int // number of plans written so far
}

func startRFCSites(t *testing.T) (*rfcSites, []*lab.Node) {
	t.Helper()
	s := &rfcSites{lab: lab.New(t, 2), dir: lab.AppDir(t)}
	nodes := s.lab.Cluster()
	modified := time.Date(2020, time.March, 1, 12, 0, 0, 0, time.UTC)
	for _, f := range []struct {
		name, text string
		modified   time.Time
	}{
		{"ecosystem.config.js", fmt.Sprintf(rfcAppFile, lab.App(t, "raw.js")), modified},
		{"public/digits.txt", "0123456789", modified},
		{"public/empty.txt", "", modified},
		{"public/long.txt", longText, modified},
		{"public/folder/index.html", "index", modified},
		{"public/future.txt", "future", time.Now().AddDate(1, 0, 0)},
		{"public/undated.txt", "undated", time.Unix(0, 0)},
	} {
		name := filepath.Join(s.dir, f.name)
		err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(f.text), 0o644))
		if err = errors.Join(err, os.Chtimes(name, f.modified, f.modified)); err != nil {
			t.Fatal(err)
		}
	}
	s.roots = lab.SelfSigned(t, s.dir, "secure.test")
	nodes[0].Must("cert", "import", filepath.Join(s.dir, "cert.pem"), filepath.Join(s.dir, "key.pem"))
	nodes[0].Must("start", filepath.Join(s.dir, "ecosystem.config.js"))
	for _, n := range nodes {
		for _, host := range []string{"app.test", "zip.test", "secure.test", "static.test"} {
			row := requirement{request: getFrom(host, "/", ""), answer: okAnswer, secure: host == "secure.test", want: "HTTP/1.1 200 …"}
			if host == "static.test" {
				row.request = getFrom(host, "/digits.txt", "")
			}
			lab.Eventually(t, 20*time.Second, func() error { return s.check(n, row, host) })
		}
	}
	got, _, err := s.send(nodes[0], requirement{request: getFile("")}, "app.test")
	tag := regexp.MustCompile(`(?i)\netag: ("\w+")`).FindStringSubmatch(got)
	if err != nil || tag == nil {
		t.Fatalf("no entity tag in %q: %v", got, err)
	}
	s.etag = tag[1]
	return s, nodes
}

// expand turns the text of a row into the bytes on the wire.
func (s *rfcSites) expand(text, host string) string {
	return strings.NewReplacer("\n", "\r\n", "{LF}", "\n", "{files}", host, "{tag}", s.etag).Replace(text)
}

// clientHeaders matches the headers that describe the client to a worker. They vary between runs, and other tests cover them.
var clientHeaders = regexp.MustCompile(`(?m)^(X-Forwarded-\w+|X-Real-I[Pp]|X-Request-Id|Meshnode-Client): .*\n`)

// ownHeaders matches what the server says about its own handling of a request. Other tests cover that.
var ownHeaders = regexp.MustCompile(`(?m)^(X-Request-Id: [0-9a-f]{16}|Cache-Status: meshnode; hit)\r\n`)

// viaBeforeFraming matches the only difference that a second server makes: it writes its hop-by-hop and framing headers after Via.
var viaBeforeFraming = regexp.MustCompile(`(Via: \S+ meshnode\r\n)((?:(?:Content-Length|Transfer-Encoding|Connection|TE|Upgrade): .*\n)+)`)

// check runs one row at one server.
func (s *rfcSites) check(n *lab.Node, row requirement, host string) error {
	record, err := s.writePlan(row)
	if err != nil {
		return err
	}
	got, end, err := s.send(n, row, host)
	if err != nil {
		return fmt.Errorf("after %.600q: %w", got, err)
	}
	got = markCurrentDates(decodeGzip(ownHeaders.ReplaceAllString(got, "")))
	var errs []error
	if want := s.expand(row.want, host); !matchPattern(want, got) {
		errs = append(errs, fmt.Errorf("the client got %.600q, want %.600q", got, want))
	}
	if row.lacks != "" && regexp.MustCompile("(?i)"+row.lacks).MatchString(got) {
		errs = append(errs, fmt.Errorf("the client got %.600q, which must lack %s", got, row.lacks))
	}
	if end != row.end {
		errs = append(errs, fmt.Errorf("the connection is %s, want %s", cmp.Or(end, "open"), cmp.Or(row.end, "open")))
	}
	requests, err := os.ReadFile(record + ".requests")
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	forwarded := viaBeforeFraming.ReplaceAllString(clientHeaders.ReplaceAllString(string(requests), ""), "$2$1")
	if want := s.expand(row.forwarded, host); (want != "" || row.answer == "") && !matchPattern(want, forwarded) {
		errs = append(errs, fmt.Errorf("the worker got %.600q, want %.600q", forwarded, want))
	}
	if row.workerClosed && !awaitFile(record+".closed") {
		errs = append(errs, errors.New("the connection to the worker stays open"))
	}
	return errors.Join(errs...)
}

// writePlan writes the file that scripts the workers' response. It returns the path prefix of the files in which they record the exchange.
func (s *rfcSites) writePlan(row requirement) (record string, err error) {
	if !row.hangUp {
		row.answer = cmp.Or(row.answer, okAnswer)
	}
	if row.workerClosed { // without this, the server closes any idle connection after a second
		row.answer = strings.Replace(row.answer, "\n", "\nKeep-Alive: timeout=60\n", 1)
	}
	s.plans++
	id := strconv.Itoa(s.plans)
	plan, err := json.Marshal(map[string]any{
		"id": id, "early": []byte(s.expand(row.early, "")), "answer": []byte(s.expand(row.answer, "")), "hangUp": row.hangUp,
	})
	if err != nil {
		return "", err
	}
	name := filepath.Join(s.dir, "plan.json") // replaced by rename: a worker may still be reading the previous plan
	return filepath.Join(s.dir, id), errors.Join(os.WriteFile(name+".new", plan, 0o644), os.Rename(name+".new", name))
}

// awaitFile reports whether a file appears within a few seconds.
func awaitFile(name string) bool {
	poll := time.NewTicker(2 * time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(3 * time.Second); time.Now().Before(deadline); <-poll.C {
		if _, err := os.Stat(name); err == nil {
			return true
		}
	}
	return false
}

// lastResponse matches the response to the final request that send appends to each row.
var lastResponse = regexp.MustCompile(`HTTP/1.1 301 Moved Permanently\r\nLocation: /done\r\n(.+\r\n)*\r\n$`)

// send sends a row's request and returns everything that the server sends back. It appends a final request with "Connection: close". A
// response to that shows that the connection was still usable and where the previous response ended, so no read has to time out.
func (s *rfcSites) send(n *lab.Node, row requirement, host string) (got string, end connState, err error) {
	port, lastHost, deadline := "80", "app.test", time.Now().Add(5*time.Second)
	if row.secure {
		port, lastHost = "443", "secure.test"
	}
	tcp, err := s.lab.Dial(net.JoinHostPort(n.IP, port), deadline)
	if err != nil {
		return "", "", err
	}
	defer tcp.Close()
	if err := tcp.SetDeadline(deadline); err != nil {
		return "", "", err
	}
	watched := &eofWatcher{Conn: tcp}
	var conn net.Conn = watched
	if row.secure {
		conn = tls.Client(watched, &tls.Config{RootCAs: s.roots, ServerName: "secure.test"})
	}
	in, text := bufio.NewReader(conn), row.request
	if row.rest != "" {
		if _, err := io.WriteString(conn, s.expand(text, host)); err != nil {
			return "", "", err
		}
		for text = row.rest; !strings.HasSuffix(got, "\r\n\r\n"); {
			line, err := in.ReadString('\n')
			if got += line; err != nil {
				return got, "", err
			}
		}
	}
	if _, err := io.WriteString(conn, s.expand(text+getFrom(lastHost, "/last", "Connection: close\n"), host)); err != nil {
		return got, "", err
	}
	rest, err := io.ReadAll(in)
	switch got += string(rest); {
	case errors.Is(err, syscall.ECONNRESET):
		return got, resets, nil
	case err != nil:
		return got, "", err
	case row.secure && watched.sawEOF:
		return got, truncates, nil
	case lastResponse.MatchString(got):
		return lastResponse.ReplaceAllString(got, ""), staysOpen, nil
	}
	return got, closes, nil
}

// eofWatcher records whether a read hit TCP EOF. crypto/tls reports EOF with or without a closure alert, but reads as far as the TCP EOF
// only if no alert came.
type eofWatcher struct {
	net.Conn
	sawEOF bool
}

func (w *eofWatcher) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	w.sawEOF = w.sawEOF || errors.Is(err, io.EOF)
	return n, err
}

// matchPattern reports whether the whole text matches a pattern in which … stands for any bytes.
func matchPattern(pattern, text string) bool {
	parts := strings.Split(pattern, "…")
	if len(parts) == 1 {
		return pattern == text
	}
	text, ok := strings.CutPrefix(text, parts[0])
	for _, part := range parts[1 : len(parts)-1] {
		if ok {
			_, text, ok = strings.Cut(text, part)
		}
	}
	return ok && strings.HasSuffix(text, parts[len(parts)-1])
}

var fixedDate = regexp.MustCompile(`\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d GMT`)

// markCurrentDates replaces the dates of the last minute by {now}.
func markCurrentDates(text string) string {
	return fixedDate.ReplaceAllStringFunc(text, func(date string) string {
		if at, err := time.Parse(http.TimeFormat, date); err == nil && time.Since(at) >= 0 && time.Since(at) < time.Minute {
			return "{now}"
		}
		return date
	})
}

// decodeGzip replaces a chunked, gzipped body by "gzip(text)".
func decodeGzip(response string) string {
	head, body, _ := strings.Cut(response, "\r\n\r\n")
	chunks, err := io.ReadAll(httputil.NewChunkedReader(strings.NewReader(body)))
	if err != nil {
		return response
	}
	r, err := gzip.NewReader(bytes.NewReader(chunks))
	if err != nil {
		return response
	}
	text, err := io.ReadAll(r)
	if err != nil {
		return response
	}
	return head + "\r\n\r\ngzip(" + string(text) + ")"
}

// Messages that many rows share.
const (
	okAnswer   = "HTTP/1.1 200 OK\nContent-Length: 2\n\nok"
	okPassed   = "HTTP/1.1 200 OK\nDate: {now}\nContent-Length: 2\n\nok"
	okClosing  = "HTTP/1.1 200 OK\nDate: {now}\nContent-Length: 2\nConnection: close\n\nok"
	badRequest = "HTTP/1.1 400 Bad Request\n…\nConnection: close\n\n…"
	badGateway = "HTTP/1.1 502 Bad Gateway\n…\nConnection: close\n\n…"
	viaLine    = "Via: 1.1 meshnode\n"
	chunked    = "Transfer-Encoding: chunked\n"
	takesGzip  = "Accept-Encoding: gzip\n"
)

// longText is long enough to be compressed.
var longText = strings.Repeat("x", 2000)

func getFrom(host, target, headers string) string {
	return "GET " + target + " HTTP/1.1\nHost: " + host + "\n" + headers + "\n"
}

// toApp returns a request to app.test without a body. start is the method and the target.
func toApp(start, headers string) string {
	return start + " HTTP/1.1\nHost: app.test\n" + headers + "\n"
}

func getRoot(headers string) string { return toApp("GET /", headers) }

func postRoot(headers, body string) string { return toApp("POST /", headers) + body }

func getFile(headers string) string { return getFrom("{files}", "/digits.txt", headers) }

// okWith returns okAnswer with additional headers.
func okWith(headers string) string { return "HTTP/1.1 200 OK\n" + headers + "Content-Length: 2\n\nok" }

// longAnswer returns a response that qualifies for compression.
func longAnswer(headers string) string {
	return "HTTP/1.1 200 OK\nContent-Type: text/plain\n" + headers + "Content-Length: 2000\n\n" + longText
}
