package importer

import (
	"cmp"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/idna"

	"meshnode/store/spec"
)

// backend serves requests. It is either a program that listens at some addresses or a directory of files.
type backend struct {
	name       string   // name in the configuration, if any
	addrs      []string // host:port, unix:/path, or ":port" for this server
	root       string   // directory of files, tried before the program if there is one
	spa        bool     // files only: serve the index page for unknown paths
	hasScripts bool     // files only: root contains scripts whose source must not be served
	protocol   string   // non-HTTP protocol that the program must stop using, if any
	sticky     spec.Sticky
	healthPath string // empty = no health check
}

func (b *backend) isFilesOnly() bool { return len(b.addrs) == 0 }

// route sends the requests for one path of a site to a backend.
type route struct {
	path    string   // a pattern; see coversPath
	backend *backend // nil if the route only restricts access
	rules   rules
	source  directive
	inexact string // why an app file cannot express the match; empty if it can
}

// coversPath reports whether pattern a matches every path that pattern b does. /api matches whole segments, /api* any path with that string
// prefix, and =/api only that path. An exact pattern covers nothing, not even itself.
func coversPath(a, b string) bool {
	if strings.HasPrefix(a, "=") {
		return false
	}
	b = strings.TrimPrefix(b, "=")
	prefix, aWildcard := strings.CutSuffix(a, "*")
	b, bWildcard := strings.CutSuffix(b, "*")
	if aWildcard {
		return strings.HasPrefix(b, prefix)
	}
	return a == "/" ||
		(b == a && !bWildcard) ||
		strings.HasPrefix(b, a+"/")
}

// nameRule holds the settings for files and directories with certain names, at any depth.
type nameRule struct {
	names     string   // space-separated globs
	backend   *backend // nil = any
	keys      []entry
	source    directive
	hasGuards bool // keys include access rules, so they apply to every backend
}

type redirect struct {
	host     string // empty = all hosts of the site
	from, to string
	code     string
	source   directive
}

type site struct {
	hosts        []string // empty = any host
	tls          spec.TLSMode
	routes       []route
	nameRules    []nameRule
	redirects    []redirect
	redirectTo   string // target of a site-wide redirect, in the form of redirect.to; empty = none
	redirectCode string
	source       directive
}

// siteSet is the common model into which NGINX and Caddy configurations are translated.
type siteSet struct {
	notes    notes
	backends []*backend
	sites    []site
	seen     siteSummary
}

// siteSummary records facts about all sites together, for use in notes.
type siteSummary struct {
	unknownHosts bool // unknown hosts are handled without falling back to the first site
	plainHTTP    bool // some site listens without TLS

	refusals []refusal
}

func (s *siteSet) getOrAddProgram(name string, addrs []string) *backend {
	addrs = slices.Clone(addrs)
	slices.SortFunc(addrs, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }) // numeric port order
	addrs = slices.Compact(addrs)
	for _, known := range s.backends {
		if slices.Equal(known.addrs, addrs) {
			known.name = cmp.Or(known.name, name)
			return known
		}
	}
	out := &backend{name: name, addrs: addrs}
	s.backends = append(s.backends, out)
	return out
}

// noteRemoteHosts notes that the remote servers in addrs should join the cluster. Names without a dot are taken for containers.
func (s *siteSet) noteRemoteHosts(d directive, addrs []string) {
	var hosts []string
	for _, addr := range addrs {
		if host := hostOf(addr); strings.ContainsAny(host, ".:") && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	if len(hosts) > 0 {
		s.notes.addTodo(d, "apps run only on the cluster's servers; to keep the app on these servers, add them to the cluster: %s",
			excerptOf(strings.Join(hosts, ", ")))
	}
}

// backendWithRoot makes a backend try the files in root before its program. It returns a copy if a different root is already set.
func (s *siteSet) backendWithRoot(to *backend, root string) *backend {
	if to.root == "" || to.root == root {
		to.root = root
		return to
	}
	other := *to
	other.root = root
	s.backends = append(s.backends, &other)
	return &other
}

func (s *siteSet) getOrAddFileBackend(root string) *backend {
	for _, known := range s.backends {
		if known.isFilesOnly() && known.root == root {
			return known
		}
	}
	out := &backend{root: root}
	s.backends = append(s.backends, out)
	return out
}

// normalizeAddr converts an upstream address to the form of backend.addrs. It returns false if the address is invalid.
func normalizeAddr(word string) (string, bool) {
	if strings.HasPrefix(word, "unix:") {
		return "unix:" + path.Clean(strings.TrimSuffix(word[len("unix:"):], ":")), len(word) > len("unix:/")
	}
	host, port, err := net.SplitHostPort(word)
	if err != nil {
		host, port = strings.Trim(word, "[]"), "80"
	}
	if n, err := strconv.Atoi(port); err != nil ||
		n < 1 ||
		n > 65535 ||
		strings.ContainsAny(host, "$(){}/ ") {
		return "", false
	}
	if isLocalHost(host) {
		host = ""
	}
	return net.JoinHostPort(host, port), true
}

func isLocalHost(host string) bool {
	ip := net.ParseIP(host)
	// The last two are how a Docker container reaches its host.
	isAlias := slices.Contains([]string{"", "localhost", "host.docker.internal", "172.17.0.1"}, strings.ToLower(host))
	return isAlias ||
		(ip != nil && (ip.IsLoopback() || ip.IsUnspecified()))
}

// hostOf returns the host of addr, which is empty for this server.
func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// portOf returns the port of addr, or 0 for a Unix socket.
func portOf(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port)
	return n
}

// normalizeHost returns the canonical form of a host name and whether an app file accepts it.
func normalizeHost(word string) (string, bool) {
	host := strings.ToLower(strings.TrimSuffix(word, "."))
	name, wild := strings.CutPrefix(host, "*.")
	ascii, err := idna.Lookup.ToASCII(name)
	if err != nil {
		ascii = name // IDNA rejects underscores
	}
	if wild {
		ascii = "*." + ascii
	}
	return host, isValidWeb(spec.Web{Hosts: []string{ascii}})
}

// normalizePath returns the canonical form of a path prefix and whether an app file accepts it.
func normalizePath(word string) (string, bool) {
	if word == "" || word[0] != '/' {
		return "", false
	}
	clean := path.Clean(word)
	return clean, !strings.Contains(word, "//") && !strings.ContainsAny(word, "*=") && isValidWeb(spec.Web{Paths: []string{clean}})
}

func isValidHeader(name, value string, isRequest bool) bool {
	line := []string{name + ": " + value}
	if isRequest {
		return isValidWeb(spec.Web{Hosts: []string{"a.test"}, Rules: spec.Rules{RequestHeaders: line}})
	}
	return isValidWeb(spec.Web{Hosts: []string{"a.test"}, Rules: spec.Rules{Headers: line}})
}

func isValidNameGlob(names string) bool {
	return isValidWeb(spec.Web{Hosts: []string{"a.test"}, Locations: map[string]spec.Location{names: {}}})
}

func isValidRedirect(rd redirect) bool {
	rd.host = cmp.Or(strings.Replace(rd.host, "*.", "any.", 1), "a.test")
	return isValidRedirectFor([]string{rd.host}, rd)
}

func isValidRedirectFor(hosts []string, rd redirect) bool {
	code, _ := strconv.Atoi(rd.code)
	return isValidWeb(spec.Web{Hosts: hosts, Redirects: []spec.Redirect{{From: rd.host + rd.from, To: rd.to, Code: code}}})
}

// isValidWeb reports whether an app file accepts w, by validating a dummy app.
func isValidWeb(w spec.Web) bool {
	app := spec.App{Name: "app", Command: []string{"app"}, Dir: "/", Care: spec.Care{Web: w}}
	return app.WithDefaults().Validate() == nil
}
