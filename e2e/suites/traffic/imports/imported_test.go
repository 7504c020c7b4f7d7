package imports

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// shortList names the configurations for the short run. Together they cover every kind of directive.
var shortList = []string{"staging", "prefixes", "hidden", "vault"}

// An imported site responds to each request as NGINX does. The import must have reported every difference, and paths that NGINX protects
// must stay protected in any case. With -long, all configurations are tested.
func TestImportedSites(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("no nginx in PATH: apt-get install --no-install-recommends nginx-light")
	}
	names := shortList
	if suite.Full() {
		names = nil
		all, err := filepath.Glob("../../../../cmd/meshnode/importer/testdata/*.conf")
		if err != nil || len(all) < 30 {
			t.Fatalf("%d configurations, %v", len(all), err)
		}
		for _, path := range all {
			names = append(names, strings.TrimSuffix(filepath.Base(path), ".conf"))
		}
	}
	l := lab.New(t, 2)
	for _, addr := range clientIPs[1:] {
		l.AddClientIP(addr)
	}
	old := &nginxHost{t: t, l: l, Host: l.Host(1)}
	node := l.Host(2).Start()
	node.Voters(20*time.Second, 1, 1)
	node.Must("set", "own_ports=open")
	requests, explained := 0, 0
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			c := readConfiguration(t, filepath.Join("../../../../cmd/meshnode/importer/testdata", name+".conf"))
			if c.skip != "" {
				t.Skip(c.skip)
			}
			old.t = t
			old.serve(c)
			notes := applyImport(t, node, c)
			defer node.Must("delete", "all")
			if c.isolated {
				c.checkPortProtected(t, l)
			}
			n, k := c.compare(t, l, notes)
			requests, explained = requests+n, explained+k
			t.Logf("%d requests, %d of them answered otherwise, as the import says", n, k)
		})
	}
	t.Logf("%d requests to %d sites, %d answered otherwise, as the import says", requests, len(names), explained)
}

// applyImport imports a configuration, fills in a test program for each missing command, and applies the result. It returns the import's
// notes.
func applyImport(t *testing.T, node *lab.Node, c *configuration) []string {
	t.Helper()
	conf := filepath.Join(c.dir, "site.conf")
	if err := os.WriteFile(conf, []byte(strings.ReplaceAll(c.relocate(c.text), c.dir+"/etc/letsencrypt", "/etc/letsencrypt")),
		0o600); err != nil {
		t.Fatal(err)
	}
	r := node.RunBy(lab.Binary(t), "import", conf)
	if r.Code != 0 {
		t.Fatalf("%s%s", r.Out, r.Err)
	}
	file := regexp.MustCompile(`(?m)^    instances: .*\n`).ReplaceAllString(r.Out, "")
	file = regexp.MustCompile(`(?m)^    script: # (.*)$`).ReplaceAllStringFunc(file, func(line string) string {
		return fmt.Sprintf("    script: %s\n    args: [%q]", lab.App(t, "heard.js"), programOf(line))
	})
	path := filepath.Join(c.dir, "meshnode.yaml")
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	if c.cert != "" {
		node.Must("cert", "import", c.cert, c.key)
	}
	if r := node.Run("apply", path); r.Code != 0 {
		t.Fatalf("%s%s%s", r.Out, r.Err, file)
	}
	notes := slices.Collect(strings.Lines(r.Err))
	for _, line := range strings.Split(r.Out, "\n") {
		c.closed = c.closed || strings.Contains(line, "# closed")
		c.isolated = c.isolated || strings.Contains(line, "protocol: http")
	}
	return notes
}

// checkPortProtected checks that a program whose container published no port requires the password on its own port too.
func (c *configuration) checkPortProtected(t *testing.T, l *lab.Lab) {
	t.Helper()
	b := newBrowser(t, l, l.Host(2))
	defer b.close()
	b.port = "3000"
	if a := b.send(request{method: "GET", host: c.hosts[0], path: "/", from: clientIPs[3]}); a.status != http.StatusUnauthorized {
		t.Errorf("at the port of the program: %s", a)
	}
	if a := b.send(request{method: "GET", host: c.hosts[0], path: "/", from: clientIPs[3], user: true}); a.status != http.StatusOK {
		t.Errorf("at the port of the program, with a password: %s", a)
	}
}

// programOf derives a program's name from the import's comment on its command: the container, the socket or the first port.
func programOf(comment string) string {
	for _, form := range []string{`containers? ([^ ,]+)`, `behind ([^ ;]+)`, `ports? (\d+)`} {
		if m := regexp.MustCompile(form).FindStringSubmatch(comment); m != nil {
			return m[1]
		}
	}
	return comment
}

// compare sends the same requests to NGINX and to the node, and fails the test for each difference that no note explains.
func (c *configuration) compare(t *testing.T, l *lab.Lab, notes []string) (requests, differed int) {
	t.Helper()
	nginx, node := newBrowser(t, l, l.Host(1)), newBrowser(t, l, l.Host(2))
	defer nginx.close()
	defer node.close()
	failures, served, loggedIn := 0, false, !strings.Contains(c.text, "auth_basic")
	for _, r := range c.requests() {
		requests++
		want, got := nginx.send(r), node.send(r)
		got.servedBy = strings.TrimPrefix(got.servedBy, c.dir)
		served, loggedIn = served ||
			want.class == 2, loggedIn || (want.class == 2 && r.user)
		exposed := want.class == 4 &&
			want.servedBy == "" &&
			got.servedBy != "" &&
			got.class == 2 &&
			(want.status != 404 || c.hides) &&
			want.status != 400
		diff := c.difference(r, want, got)
		if diff == "" {
			continue
		}
		differed++
		explained := slices.ContainsFunc(notes, func(n string) bool { return explainsDifference(n, c.withEffectiveHost(r), diff) }) ||
			(c.closed && got.class >= 4) ||
			((got.status == 401 || got.status == 403) && unusualSpelling.MatchString(r.path) &&
				strings.Contains(strings.Join(notes, ""), "other spellings"))
		if explained && !exposed {
			continue
		}
		if failures++; failures <= 25 {
			t.Errorf("%s: %s; NGINX: %s; here: %s%s", r, diff, want, got, map[bool]string{true: " PRIVATE"}[exposed])
		}
	}
	if !served || !loggedIn {
		t.Error("NGINX has answered nothing, or nobody's password: that compares nothing")
	}
	if failures > 0 {
		t.Errorf("%d differences are not named by:\n%s", failures, strings.Join(notes, ""))
	}
	return requests, differed
}

// filesDiffer reports whether the import's note on static files covers the path.
func filesDiffer(path string) bool {
	path = canonicalPath(path)
	return strings.Contains(path, "/.") || filepath.Ext(path) == "" // a folder, or a page without its extension
}

// unusualSpelling matches the paths for which guards are stricter than NGINX's.
var unusualSpelling = regexp.MustCompile(`[A-Z%]|//|/\.\./|./$`)

var pathWord = regexp.MustCompile(`(?:^|[\s(\["'])\*?(/[^\s,;:()\]"']+)`)

// explainsDifference reports whether a note mentions the path, host, method or header of a difference.
func explainsDifference(note string, r request, diff string) bool {
	_, text, _ := strings.Cut(note, ": ")
	for _, m := range pathWord.FindAllStringSubmatch(text, -1) {
		if word := strings.TrimRight(strings.TrimSuffix(m[1], "-more"), "/*"); word != "" &&
			strings.HasPrefix(canonicalPath(r.path), word) {
			return true
		}
	}
	field, isField := strings.CutPrefix(diff, "field ")
	return (isField && strings.Contains(strings.ToLower(text), strings.ToLower(field))) ||
		(strings.Contains(text, "unknown host") && r.host == unknownHost) ||
		(strings.Contains(text, "plain HTTP requests") && !r.secure) ||
		(strings.Contains(text, "dotfiles are not served") && filesDiffer(r.path)) ||
		strings.Contains(text, r.host) ||
		(r.method != "GET" && strings.Contains(text, r.method))
}
