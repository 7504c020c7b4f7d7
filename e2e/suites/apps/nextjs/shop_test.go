package nextjs

import (
	"bytes"
	"cmp"
	"fmt"
	"image"
	"image/png"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

const (
	buildCommand = "NEXT_TELEMETRY_DISABLED=1 npx next build"
	member       = "Cookie: session=ada"
)

// shop is the app in testdata/shop on three servers, each with two workers.
type shop struct {
	lab     *lab.Lab
	nodes   []*lab.Node
	client  *http.Client
	dir     string
	content string // the folder that stands in for its database
	flags   []string
}

// buildShop returns a copy of the project, after the given shell commands and a build.
func buildShop(t testing.TB, commands ...string) string {
	t.Helper()
	lab.NeedNode(t)
	if _, err := os.Stat("testdata/shop/node_modules/next"); err != nil {
		t.Skip("needs Next.js: run .ci/setup")
	}
	dir := filepath.Join(t.TempDir(), "shop")
	fixture.RunShell(t, "testdata", fmt.Sprintf("cp -a shop %q && mkdir %[1]q/public", dir))
	var photo bytes.Buffer
	err := cmp.Or(png.Encode(&photo, image.NewGray(image.Rect(0, 0, 800, 600))),
		os.WriteFile(filepath.Join(dir, "public/photo.png"), photo.Bytes(), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range append(commands, buildCommand) {
		fixture.RunShell(t, dir, command)
	}
	return dir
}

func startShop(t *testing.T, dir string) *shop {
	t.Helper()
	l := lab.New(t, 3)
	s := &shop{lab: l, nodes: l.Cluster(), client: l.Client(false), dir: dir, content: lab.AppDir(t)}
	s.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	s.write(t, "reads", "")
	s.write(t, "fetch", "0")
	s.flags = []string{"-host", "shop.test", "-tls", "off", "-build", "true", "-i", "2", "-settle", "0", "-name", "shop",
		"-env", "CONTENT=" + s.content, "-env", "ORIGIN=" + s.serveContent(t)}
	s.nodes[0].Must("set", "own_ports=open") // there a worker answers by itself
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.nodes[0].Run("logs", "-lines", "30").Out)
		}
	})
	s.deploy(t)
	suite.Ready(t, s.nodes[0], 6, time.Minute)
	return s
}

func (s *shop) deploy(t *testing.T, flags ...string) {
	t.Helper()
	r := s.nodes[0].RunLong(s.dir, append(append([]string{"deploy"}, s.flags...), flags...)...)
	if r.Code != 0 {
		t.Fatalf("deploy: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
}

// serveContent returns the URL from which the app fetches.
func (s *shop) serveContent(t *testing.T) string {
	t.Helper()
	var listener net.Listener
	err := s.lab.Inside(func() (err error) {
		listener, err = new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(traffic.ClientIP(s.lab.Host(1)), "0"))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.FileServer(http.Dir(s.content)), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
	return "http://" + listener.Addr().String()
}

// write changes the database at once, and lets the app change it too.
func (s *shop) write(t *testing.T, name, text string) {
	t.Helper()
	file := filepath.Join(s.content, name)
	err := cmp.Or(os.WriteFile(file+".new", []byte(text), 0o666), os.Chmod(file+".new", 0o666), os.Rename(file+".new", file))
	if err != nil {
		t.Error(err)
	}
}

// countReads returns how often the app has read a part of its database.
func (s *shop) countReads(t *testing.T, name string) int {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(s.content, "reads"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Count("\n"+strings.ReplaceAll(string(text), "\n", "\n\n"), "\n"+name+"\n")
}

type response struct {
	status int // 0 after an error, whose text is the body
	header http.Header
	body   string
}

func (r response) isFromNode() bool { return r.header.Get("Cache-Status") == "meshnode; hit" }

var editRE = regexp.MustCompile(`data-edit(?:="|":")(\d+)"|"edit":"(\d+)"`)

// edit returns the number of the edit that a page shows, or -1.
func (r response) edit() int {
	found := editRE.FindStringSubmatch(r.body)
	if r.status != http.StatusOK || found == nil {
		return -1
	}
	number, _ := strconv.Atoi(found[1] + found[2])
	return number
}

func (s *shop) get(t *testing.T, n *lab.Node, path string, headers ...string) response {
	t.Helper()
	return s.send(t, http.MethodGet, n.URL(80, path), nil, headers...)
}

func (s *shop) send(t *testing.T, method, url string, body io.Reader, headers ...string) response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, body)
	if err != nil {
		return response{body: err.Error()}
	}
	req.Host = "shop.test"
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		req.Header.Add(name, value)
	}
	res, err := s.client.Do(req)
	if err != nil {
		return response{body: err.Error()}
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{res.StatusCode, res.Header, string(text)}
}

// awaitStored asks until the node answers by itself.
func (s *shop) awaitStored(t *testing.T, n *lab.Node, path string, headers ...string) (r response) {
	t.Helper()
	lab.Eventually(t, 30*time.Second, func() error {
		if r = s.get(t, n, path, headers...); !r.isFromNode() {
			return fmt.Errorf("%s%s is not from the node: %d %v", n.Name, path, r.status, r.header)
		}
		return nil
	})
	return r
}

// part is something that an editor can change, and the page that shows it.
type part struct {
	name, page string
	revalidate string // the path to POST to; empty for a server action
	isDynamic  bool
}

func listParts() []part {
	return []part{
		{name: "path", page: "/path", revalidate: "/api/edit?path=/path"},
		{name: "tag", page: "/tag", revalidate: "/api/edit?tag=tag"},
		{name: "news", page: "/news", revalidate: "/api/revalidate?path=/news"},
		{name: "shelf", page: "/shelf/one", revalidate: "/api/revalidate?path=/shelf/one"},
		{name: "data", page: "/data", isDynamic: true},
		{name: "fetch", page: "/fetch", revalidate: "/api/edit?tag=fetch", isDynamic: true},
		{name: "function", page: "/function", revalidate: "/api/edit?tag=function", isDynamic: true},
	}
}

// save makes an edit through a server.
func (s *shop) save(t *testing.T, n *lab.Node, p part, edit int) response {
	t.Helper()
	if p.revalidate != "" {
		s.write(t, p.name, strconv.Itoa(edit))
		return s.send(t, http.MethodPost, n.URL(80, p.revalidate), nil)
	}
	return s.submit(t, n, s.get(t, n, "/editor"), p.name, edit)
}

func (s *shop) trySave(t *testing.T, n *lab.Node, p part, edit int) error {
	t.Helper()
	if r := s.save(t, n, p, edit); r.status != http.StatusOK {
		return fmt.Errorf("saving %s through %s: %d %.200s", p.name, n.Name, r.status, r.body)
	}
	return nil
}

// submit sends the form of the editor's page as a browser without scripts does.
func (s *shop) submit(t *testing.T, n *lab.Node, page response, name string, edit int) response {
	t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	err := cmp.Or(form.WriteField(regexp.MustCompile(`\$ACTION_ID_\w+`).FindString(page.body), ""), form.WriteField("name", name),
		form.WriteField("text", strconv.Itoa(edit)), form.Close())
	if err != nil {
		t.Error(err)
	}
	return s.send(t, http.MethodPost, n.URL(80, "/editor"), &body, "Content-Type: "+form.FormDataContentType(), "Origin: http://shop.test")
}
