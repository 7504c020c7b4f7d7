package web

import "testing"

func TestBeginnings(t *testing.T) {
	for _, c := range []struct {
		pattern, path string
		want          bool
	}{
		{"/", "/", true}, {"/", "/x", true}, {"/api", "/api", true}, {"/api", "/api/", true}, {"/api", "/api/x", true}, {"/api", "/api-more", false}, {"/api", "/ap", false}, {"/api/", "/api", true},
		{"/api*", "/api", true}, {"/api*", "/api-more", true}, {"/api*", "/api/x", true}, {"/api*", "/ap", false}, {"/*", "/x", true},
		{"=/api", "/api", true}, {"=/api", "/api/", false}, {"=/api", "/api/x", false}, {"=/", "/", true}, {"=/", "/x", false},
	} {
		if got := parsePathPrefix(c.pattern).matchesPath([]byte(c.path)); got != c.want {
			t.Errorf("%s of %s: %v", c.path, c.pattern, got)
		}
	}
	order := []string{"=/api/x", "/api/x", "/api/x*", "=/api", "/api", "/api*", "=/", "/"}
	for i := range order[1:] {
		if parsePathPrefix(order[i]).compare(parsePathPrefix(order[i+1])) >= 0 {
			t.Errorf("%s does not come before %s", order[i], order[i+1])
		}
	}
}

// The enclosing prefix of a pattern is the most specific one that covers all of the pattern's paths.
func TestAround(t *testing.T) {
	all := []string{"/", "/api", "/api*", "=/login", "/x/y*"}
	for pattern, want := range map[string]string{"/": "/", "=/": "/", "/*": "/", "/api": "/api", "/api/x": "/api", "=/api": "/api",
		"/api*": "/api*", "/api-x": "/api*", "=/login": "=/login", "/login": "/", "/x/yz/a": "/x/y*", "/x": "/"} {
		if got := EnclosingPrefix(pattern, all); got != want {
			t.Errorf("around %s is %q, want %s", pattern, got, want)
		}
	}
	if got := EnclosingPrefix("/a*", []string{"/a", "=/a"}); got != "" {
		t.Errorf("%s has not all of /a*", got)
	}
}

func TestGlobs(t *testing.T) {
	for _, c := range []struct {
		pattern, path string
		want          bool
	}{
		{"*.php", "/a.php", true}, {"*.php", "/x/a.PHP/more", true}, {"*.php", "/a.php5", false}, {"*.php", "/php", false}, {"*.css *.js", "/a/b.js", true},
		{".*", "/.git/config", true}, {".*", "/a/.env", true}, {".*", "/a.b/c", false}, {".*", "/.well-known/x", false}, {".* .well-known", "/.well-known/x", true},
		{".ht*", "/.htaccess", true}, {".env", "/.env", true}, {".env", "/.environment", false}, {"*config*", "/a/wp-config.php", true}, {"*config*", "/conf", false}, {"/admin", "/admin", false},
	} {
		if got := parseGlobs(c.pattern).matchesPath([]byte(c.path)); got != c.want {
			t.Errorf("%s of %s: %v", c.path, c.pattern, got)
		}
	}
}

// The most specific location of a site wins, and its rules for file names take precedence over it.
func TestParts(t *testing.T) {
	site := func(name string) *Site { return &Site{App: name} }
	table := NewTable([]Route{{Hosts: []string{"a.test", "*.b.test"}, Site: site("all"),
		Named: []Location{{Path: ".* *.sql", Site: site("hidden")}}, Locations: []Location{
			{Path: "/admin*", Site: site("admin"), Named: []Location{{Path: ".* *.sql", Site: site("hidden in admin")}}},
			{Path: "=/admin/login", Site: site("login")},
		}}})
	for path, want := range map[string]string{"/": "all", "/x/.env": "hidden", "/admin.php": "admin", "/admin/a.sql": "hidden in admin", "/admin/login": "login", "/admin/login/x": "admin"} {
		for _, host := range []string{"a.test", "x.b.test", "y.x.b.test"} {
			s, _ := table.Find([]byte(host), []byte(path))
			if s == nil || s.findLocation([]byte(path)).App != want {
				t.Errorf("%s of %s: %v", path, host, s)
			}
		}
	}
}
