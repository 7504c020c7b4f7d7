package importer

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// tempTree writes files into a new temporary folder and returns its path.
func tempTree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// todo returns the notes that need action from the user.
func todo(r Result) (out []Note) {
	for _, n := range r.Notes {
		if !n.Done {
			out = append(out, n)
		}
	}
	return out
}

const minimal = "server {\n\tlisten 80;\n\tserver_name a.example.com;\n\tlocation / { proxy_pass http://127.0.0.1:3000; }\n}\n"

// Line endings, quoting and layout do not change the result.
func TestSameInOtherForms(t *testing.T) {
	plain, err := Read(Source{Path: filepath.Join(tempTree(t, map[string]string{"a.conf": minimal}), "a.conf")})
	if err != nil {
		t.Fatal(err)
	}
	_, want, _ := strings.Cut(plain.File, "\n")
	for name, text := range map[string]string{
		"CRLF": strings.ReplaceAll(minimal, "\n", "\r\n"), "byte order mark": "\ufeff" + minimal,
		"no end of line": strings.TrimSpace(minimal),
		"comments":       strings.ReplaceAll(minimal, ";\n", "; # listen 81; }\n"),
		"quotes":         strings.ReplaceAll(minimal, "a.example.com", `"a.example.com"`),
		"one line":       strings.ReplaceAll(minimal, "\n", " "), "in http": "events { }\nhttp {\n" + minimal + "}\n",
		"many lines": strings.ReplaceAll(minimal, " ", "\n  "),
		"code":       strings.Replace(minimal, "location", "header_filter_by_lua_block { if a then b = {} end }\nlocation", 1),
	} {
		r, err := Read(Source{Path: filepath.Join(tempTree(t, map[string]string{"a.conf": text}), "a.conf")})
		if name == "code" {
			if len(todo(r)) != 1 {
				t.Errorf("%s: %v", name, r.Notes)
			}
		} else if len(todo(r)) > 0 {
			t.Errorf("%s: %v", name, r.Notes)
		}
		if _, got, _ := strings.Cut(r.File, "\n"); err != nil || got != want {
			t.Errorf("%s: %v\n%s", name, err, got)
		}
	}
}

// Errors in a file are reported with their line and a remedy.
func TestSlips(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"a.conf", "server {\n  listen 80\n  server_name x;\n}\n", "$:2: listen has no ; at its end"},
		{"a.conf", "server {\n  listen 80\n}\n", "$:2: listen has no ; at its end"},
		{"a.conf", "server {\n  listen 80;\n", "$:1: the { of this line is never closed; add its }"},
		{"a.conf", minimal + "}\n" + minimal, "$:6: unmatched }; remove it, or add the missing {"},
		{"a.conf", "server {\n  server_name \"x;\n}\n", "$:2: the quote that begins here is never closed"},
		{"a.conf", "server {\n  ;\n}\n", "$:2: expected a directive, found \";\""},
		{"a.conf", "", "$ is empty; name an nginx.conf or a Caddyfile"},
		{"a.conf", "# nothing\n", "$ is not an NGINX or Caddy configuration; name an nginx.conf or a Caddyfile"},
		{"a.conf", "<VirtualHost *:80>\n</VirtualHost>\n", "$ is not an NGINX or Caddy configuration; name an nginx.conf or a Caddyfile"},
		{"compose.yml", "services:\n  web:\n", "$ is not an NGINX or Caddy configuration; name an nginx.conf or a Caddyfile"},
		{"haproxy.cfg", "backend app\n  server a 127.0.0.1:3000\n",
			"$ is not an NGINX or Caddy configuration; name an nginx.conf or a Caddyfile"},
		{"a.conf", "gzip_types text/css;\n", "$ has no site to import; name the file that has the server block or reverse_proxy"},
		{"a.conf", "a\x00b", "$ is not a text file; name an nginx.conf or a Caddyfile"},
		{"a.conf", strings.Repeat("#", 1<<20+1), "$ is larger than 1 MiB, the limit for a configuration file"},
		{"a.conf", strings.Repeat("a{", 100), "$:1: blocks are nested more than 64 deep"},
		{"a.conf", "include a.conf;\n", "$:1: $ includes itself"},
		{"Caddyfile", "a.example.com {\n\treverse_proxy :3000\n", "$:1: the { of this line is never closed; add its }"},
		{"Caddyfile", "a.example.com{\n\treverse_proxy :3000\n}\n",
			"$:3: unmatched }; remove it, or check that there is a space before its {"},
		{"Caddyfile", "a.example.com {\n\trespond \"x\n}\n", "$:2: the quote that begins here is never closed"},
		{"Caddyfile", "import Caddyfile\n", "$:1: $ includes itself"},
		{"Caddyfile", "import\n", "$:1: import names no file"},
		{"a.conf", "include;\n", "$:1: include names no file"},
		{"Caddyfile", "(a) {\n\timport b {args[0]}{args[0]}\n}\n(b) {\n\timport a {args[0]}\n}\nb {\n\timport a x\n}\n", "$:5: (a) includes itself"},
		{"Caddyfile", "(a) {\n\timport a\n}\nb {\n\timport a\n}\n", "$:2: (a) includes itself"},
	} {
		path := filepath.Join(tempTree(t, map[string]string{c.name: c.text}), c.name)
		_, err := Read(Source{Path: path})
		if want := strings.ReplaceAll(c.want, "$", path); err == nil || err.Error() != want {
			t.Errorf("%.60q:\n%v, want\n%s", c.text, err, want)
		}
	}
}

func TestNoFile(t *testing.T) {
	dir := tempTree(t, map[string]string{"empty/.keep": "", "closed/a.conf": minimal})
	if err := unix.Mkfifo(filepath.Join(dir, "pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"none.conf": "there is no file $", "empty": "there are no files in the folder $; name an nginx.conf or a Caddyfile", "pipe": "$ is not a file",
	} {
		path := filepath.Join(dir, name)
		if _, err := Read(Source{Path: path}); err == nil || err.Error() != strings.ReplaceAll(want, "$", path) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// An unreadable file gets a message that suggests sudo. When the test runs as root, one thread drops its file system privileges.
func TestNoRights(t *testing.T) {
	dir := tempTree(t, map[string]string{"closed/a.conf": minimal, "a.conf": minimal})
	for name, mode := range map[string]os.FileMode{"closed": 0, "a.conf": 0} {
		if err := os.Chmod(filepath.Join(dir, name), mode); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		if err := os.Chmod(filepath.Join(dir, "closed"), 0o755); err != nil {
			t.Error(err)
		}
	})
	for up := dir; up != os.TempDir() && len(up) > 1; up = filepath.Dir(up) {
		if err := os.Chmod(up, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"closed", "closed/a.conf", "a.conf"} {
		path := filepath.Join(dir, name)
		done := make(chan error)
		go func() {
			runtime.LockOSThread() // and never unlocks: the thread ends with the goroutine
			if os.Geteuid() == 0 {
				if err := unix.Setfsuid(65534); err != nil {
					done <- err
					return
				}
			}
			_, err := Read(Source{Path: path})
			done <- err
		}()
		want := path + " is not readable by this user; run the command with sudo, or copy the configuration"
		if err := <-done; err == nil || err.Error() != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Importing a folder reads its main file and includes. A file in sites-enabled resolves relative includes from the main folder too.
func TestFolders(t *testing.T) {
	dir := tempTree(t, map[string]string{
		"nginx.conf":            "http {\n  include mime.types;\n  include conf.d/*.conf;\n  include sites-enabled/*;\n  include gone.conf;\n}\n",
		"conf.d/up.conf":        "upstream shop { server 127.0.0.1:4000; }\n",
		"conf.d/.hidden.conf":   "}",
		"snippets/proxy.conf":   "proxy_pass http://shop;\n",
		"sites-enabled/shop":    "server { server_name shop.example.com; location / { include snippets/proxy.conf; } }\n",
		"caddy/Caddyfile":       "import sites/*\n",
		"caddy/sites/one.caddy": "one.example.com {\n\treverse_proxy :3000\n}\n",
	})
	for path, want := range map[string]string{"": "shop.example.com", "nginx.conf": "shop.example.com", "sites-enabled": "shop.example.com", "sites-enabled/shop": "shop.example.com", "caddy": "one.example.com"} {
		r, err := Read(Source{Path: filepath.Join(dir, path)})
		if err != nil || !strings.Contains(r.File, "hosts: ["+want+"]") {
			t.Errorf("%q: %v\n%s", path, err, r.File)
		}
		if missing := path == "" ||
			path == "nginx.conf"; missing &&
			(len(todo(r)) != 1 || !strings.Contains(r.Notes[0].String(), "nginx.conf:5: include "+filepath.Join(dir, "gone.conf")[:20])) {
			t.Errorf("%q: %v", path, r.Notes)
		}
	}
}

// A suggested command is never truncated, however long its paths are, because users copy it.
func TestCommandsAreWhole(t *testing.T) {
	long := "/srv/" + strings.Repeat("long/", 20) + "end"
	dir := tempTree(t, map[string]string{"a.conf": "server { listen 443 ssl; server_name a.example.com; ssl_certificate " + long +
		"; root " + long + "; }\n"})
	r, err := Read(Source{Path: filepath.Join(dir, "a.conf")})
	if err != nil ||
		!strings.Contains(r.File, "root: "+long+"\n") ||
		len(todo(r)) != 1 ||
		!strings.HasSuffix(r.Notes[0].Why, "cert import "+long+" "+long) {
		t.Errorf("%v %v\n%s", err, r.Notes, r.File)
	}
}

// Variables in a Caddyfile are expanded from the caller's environment.
func TestVariables(t *testing.T) {
	dir := tempTree(t, map[string]string{"Caddyfile": "{$SITE} {\n\treverse_proxy {$TO:localhost:5000}\n}\n"})
	r, err := Read(Source{Path: filepath.Join(dir, "Caddyfile"), Environ: []string{"SITE=a.example.com"}})
	if err != nil ||
		len(r.Notes) > 0 ||
		!strings.Contains(r.File, "hosts: [a.example.com]") ||
		!strings.Contains(r.File, "PORT: 5000") {
		t.Errorf("%v %v\n%s", err, r.Notes, r.File)
	}
}

// Any configuration yields a valid app file: its text cannot inject keys or lines.
func FuzzRead(f *testing.F) {
	found, err := filepath.Glob("testdata/*.conf")
	if err != nil {
		f.Fatal(err)
	}
	more, err := filepath.Glob("testdata/*.caddy")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range append(found, more...) {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(text), strings.HasSuffix(name, ".caddy"))
	}
	f.Add("server { server_name \"a\n    user: root\"; root \"/a\n    uid: root #\"; }", false)
	f.Add("server { location \"/a: b\" { proxy_pass http://127.0.0.1:1; } location / { proxy_pass 'http://a\n  - x:1'; } }", false)
	dir := newAppDir(f)
	f.Fuzz(func(t *testing.T, text string, caddy bool) {
		name := "a.conf"
		if caddy {
			name = "Caddyfile"
		}
		// these would read local files
		if strings.Contains(text, "include") || strings.Contains(text, "import") || strings.Contains(text, "client") ||
			strings.Contains(text, "auth_basic_user") {
			return
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		r, err := Read(Source{Path: filepath.Join(dir, name)})
		if err != nil {
			return
		}
		fillAndLoad(t, dir, r)
		for _, n := range r.Notes {
			if strings.Contains(n.String(), "\n") {
				t.Errorf("%q", n)
			}
		}
	})
}

// A cluster-wide setting becomes a suggested "meshnode set" command rather than an app key.
func TestSettingsOfTheCluster(t *testing.T) {
	site := " server { listen 80; server_name a.test; location / { proxy_pass http://127.0.0.1:3000; } } }\n"
	dir := tempTree(t,
		map[string]string{"long.conf": "http { keepalive_timeout 10m20s;" + site, "usual.conf": "http { keepalive_timeout 65;" + site,
			"Caddyfile": "{\n\tacme_eab {\n\t\tkey_id kid-1\n\t\tmac_key s3cret\n\t}\n}\na.test {\n\treverse_proxy localhost:3000\n}\n"})
	for name, want := range map[string]string{"long.conf": "meshnode set keepalive_timeout=620s", "usual.conf": "", "Caddyfile": "meshnode set acme_eab="} {
		r, err := Read(Source{Path: filepath.Join(dir, name)})
		notes := fmt.Sprint(r.Notes)
		if err != nil ||
			!strings.Contains(notes, want) ||
			(want == "" && strings.Contains(notes, "keepalive")) ||
			strings.Contains(notes, "s3cret") {
			t.Errorf("%s: %v %s", name, err, notes)
		}
	}
}

// NGINX gives a request to the most exact name. A redirect for *.example.com in an app file covers www.example.com too.
func TestRedirectsThatWouldCatchTooMuch(t *testing.T) {
	const site = "server { server_name www.example.com; location / { proxy_pass http://127.0.0.1:3000; } }\n"
	for name, c := range map[string]struct {
		redirect string
		kept     bool
	}{
		"to the site":     {"server { server_name *.example.com; return 301 https://www.example.com$request_uri; }", false},
		"to another site": {"server { server_name *.example.com; return 301 https://example.net$request_uri; }", false},
		"to itself":       {"server { server_name .com; return 301 http://.com$request_uri; }", false},
		"another domain":  {"server { server_name *.example.org; return 301 https://www.example.com$request_uri; }", true},
	} {
		dir := tempTree(t, map[string]string{"a.conf": site + c.redirect})
		r, err := Read(Source{Path: filepath.Join(dir, "a.conf")})
		if err != nil {
			t.Fatal(err)
		}
		fillAndLoad(t, newAppDir(t), r)
		noted := slices.ContainsFunc(todo(r), func(n Note) bool { return n.Line == 2 && strings.Contains(n.Why, "*.") })
		if kept := regexp.MustCompile(`\*\.[a-z.]+/\*`).MatchString(r.File); kept != c.kept || noted == c.kept {
			t.Errorf("%s: %v\n%s", name, r.Notes, r.File)
		}
	}
}
