package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/e2e/bench/contender"
	"meshnode/e2e/bench/front"
)

const (
	filesName    = "files of a page"
	guardedFiles = "with a password"
	hashedScript = "/_next/static/chunks/0a1b2c3d4e5f6a7b.js"
	manyFiles    = 100_000 // of 13 kB: ten times the limit of meshnode's store
)

// fileLoad is one kind of request of a page load.
type fileLoad struct {
	title, path string
	requests    int
	status      string   // its class, as h2load counts it
	args        []string // more of h2load
}

func listFileLoads(dir, mode string) []fileLoad {
	if mode == guardedFiles {
		return []fileLoad{{"a page behind `basic_auth`", "/index.html", 30000, "2xx",
			[]string{"-H", "Authorization: Basic YW5uOnNlY3JldA=="}}}
	}
	return []fileLoad{
		{"a page of 1 kB", "/index.html", 40000, "2xx", nil},
		{"a photo of 20 kB", "/photo.jpg", 20000, "2xx", nil},
		{"a script of 240 kB", "/app.js", 10000, "2xx", nil},
		{"the same from a worker; NGINX has it on the disk", hashedScript, 10000, "2xx", nil},
		{"a film of 5 MB", "/film.mp4", 160, "2xx", nil},
		{"a film of 20 MB", "/long.mp4", 48, "2xx", nil},
		{"a range of 64 kB", "/film.mp4", 8000, "2xx", []string{"-H", "Range: bytes=1000000-1065535"}},
		{"304", "/photo.jpg", 40000, "3xx", []string{"-H", "If-Modified-Since: " + filesTime().Format(http.TimeFormat)}},
		{"a redirect", "/old/shoes", 40000, "3xx", nil},
		{"404 of the app", "/missing", 10000, "4xx", nil},
		{"a page of 26 kB from the app, compressed", "/products", 2000, "2xx", nil},
		{"an upload of 20 kB", "/upload", 5000, "2xx", []string{"-d", filepath.Join(dir, "root/photo.jpg")}},
		{"one of 100,000 files of 13 kB", "", 20000, "2xx", []string{"-c1", "-i", filepath.Join(dir, "urls")}},
	}
}

// listFileProtocols returns arguments of h2load. A browser asks for the files of a page at once.
func listFileProtocols() []string {
	return []string{"--npn-list=http/1.1", "--npn-list=h2", "--npn-list=h2 -m10"}
}

func filesTime() time.Time { return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC) }

// runFiles measures the CPU time that a front needs for each kind of request, over HTTPS.
func runFiles(ctx context.Context, j job, f front.Front, r *result) error {
	if _, err := exec.LookPath("h2load"); err != nil {
		return fmt.Errorf("h2load is not installed: apt-get install nghttp2-client: %w", errors.ErrUnsupported)
	}
	site, app := &front.Site{Root: filepath.Join(j.Dir, "root")}, filepath.Join(j.Dir, "site.js")
	err := errors.Join(j.install("site.js", app), writeSite(ctx, site.Root, j.Contender == nginxHTTPS))
	if err != nil {
		return err
	}
	if j.Mode == guardedFiles {
		site.Password = "ann:secret"
	}
	err = f.Open(ctx, front.Service{Servers: 1, Nodes: 1, Node: true, Site: site, Command: []string{"node", app},
		Env: map[string]string{"SCRIPT": filepath.Join(site.Root, "app.js")}})
	if err != nil {
		return err
	}
	url := "https://" + f.Doors()[0]
	if j.Mode == "" {
		err = writeManyFiles(site.Root, url, filepath.Join(j.Dir, "urls"))
	}
	if err != nil {
		return err
	}
	settled()
	for _, l := range listFileLoads(j.Dir, j.Mode) {
		for _, protocol := range listFileProtocols() {
			r.Figures[l.title+protocol], err = l.measure(ctx, url, protocol, f.Processes().Own)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// measure returns the microseconds for one request, in the second of two runs.
func (l fileLoad) measure(ctx context.Context, url, protocol string, pids []int) (cost float64, err error) {
	for _, n := range []int{l.requests / 2, l.requests} {
		args := slices.Concat(strings.Fields(protocol),
			[]string{"--tls13-ciphers=TLS_AES_128_GCM_SHA256", "-c8", "-n" + strconv.Itoa(n), "-H", "Accept-Encoding: gzip"}, l.args)
		before := contender.CPU(pids)
		out, err := exec.CommandContext(ctx, "h2load", append(args, url+l.path)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), fmt.Sprintf(" %d %s", n, l.status)) {
			return 0, errors.Join(err, fmt.Errorf("h2load, %s: %s", l.title, contender.Last(string(out), 900)))
		}
		cost = float64((contender.CPU(pids) - before).Microseconds()) / float64(n)
	}
	return cost, nil
}

func randomBytes(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

// randomPhoto begins as a JPEG does.
func randomPhoto(size int) []byte {
	const start = "\xff\xd8\xff\xe0\x00\x10JFIF\x00"
	return append([]byte(start), randomBytes(size-len(start))...)
}

// writeSite gives NGINX compressed copies of the text, and the script that meshnode has to get from the worker.
func writeSite(ctx context.Context, root string, isForNGINX bool) error {
	var page, script bytes.Buffer
	for i := range 60 {
		fmt.Fprintf(&page, "<p>product %d</p>\n", i)
	}
	for i := range 4500 {
		fmt.Fprintf(&script, "function f%d(a) { return a + %v; }\n", i, math.Sin(float64(i)))
	}
	files := map[string][]byte{"index.html": page.Bytes(), "app.js": script.Bytes(), "photo.jpg": randomPhoto(20_000),
		"film.mp4": randomBytes(5_000_000), "long.mp4": randomBytes(20_000_000)}
	if isForNGINX {
		files[hashedScript] = script.Bytes()
	}
	for name, content := range files {
		path := filepath.Join(root, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644),
			os.Chtimes(path, filesTime(), filesTime()))
		if err != nil {
			return err
		}
	}
	if !isForNGINX {
		return nil
	}
	return exec.CommandContext(ctx, "gzip", "-k9", root+"/index.html", root+"/app.js", root+hashedScript).Run()
}

// writeManyFiles saves the disk's space by hard links, and lists random ones of their URLs in a file.
func writeManyFiles(root, url, list string) error {
	const inFolder = 1000
	name := func(i int) string { return fmt.Sprintf("/photos/%d/%d.jpg", i/inFolder, i) }
	random := mathrand.New(mathrand.NewPCG(125, 0))
	var urls bytes.Buffer
	for i := range manyFiles {
		path := root + name(i)
		var err error
		if i%inFolder == 0 {
			err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, randomPhoto(13_000), 0o644))
		} else {
			err = os.Link(root+name(i-i%inFolder), path)
		}
		if err != nil {
			return err
		}
		fmt.Fprintln(&urls, url+name(random.IntN(manyFiles)))
	}
	return os.WriteFile(list, urls.Bytes(), 0o600)
}

func filesTable(results []result) string {
	var rows [][]string
	for _, mode := range []string{"", guardedFiles} {
		ours, theirs := of(results, filesName, mode, meshHTTPS), of(results, filesName, mode, nginxHTTPS)
		if len(ours) == 0 || len(theirs) == 0 {
			continue
		}
		for _, l := range listFileLoads("", mode) {
			row := []string{l.title}
			for _, protocol := range listFileProtocols() {
				row = append(row, spread(ours, l.title+protocol, "%.1f"), spread(theirs, l.title+protocol, "%.1f"))
			}
			rows = append(rows, row)
		}
	}
	return table("What a page loads over HTTPS: CPU time of the front, us a request",
		[]string{"request", "HTTP/1.1, meshnode", "NGINX", "HTTP/2, meshnode", "NGINX", "10 streams at once, meshnode", "NGINX"}, rows)
}
