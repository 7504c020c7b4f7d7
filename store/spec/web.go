package spec

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	// ProtocolTCP assigns a whole connection to one worker, without parsing it.
	ProtocolTCP = "tcp"
	// ProtocolHTTP balances each request separately.
	ProtocolHTTP = "http"
	// ProtocolGRPC is ProtocolHTTP with workers that speak HTTP/2 without TLS.
	ProtocolGRPC = "grpc"
)

// TLSMode selects the source of the certificates for an app's hosts.
type TLSMode string

const (
	// TLSAuto obtains certificates by ACME.
	TLSAuto TLSMode = "auto"
	// TLSManual uses certificates that an operator has imported.
	TLSManual TLSMode = "manual"
	// TLSOff serves the hosts over plain HTTP only.
	TLSOff TLSMode = "off"
	// TLSPassthrough leaves TLS to the workers: each connection goes to one worker, and requests are not parsed.
	TLSPassthrough TLSMode = "passthrough"
)

// Sticky selects how a client's requests are kept on one worker.
type Sticky string

const (
	// StickyNone turns affinity off.
	StickyNone Sticky = "none"
	// StickyAddress uses the client's address.
	StickyAddress Sticky = "address"
	// StickyCookie uses a cookie that the node sets.
	StickyCookie Sticky = "cookie"
)

const (
	// MaxHosts is the maximum number of hosts, and separately of paths, of an app.
	MaxHosts = 256
	// MaxBody is the maximum value of Web.MaxBody, in bytes.
	MaxBody = 1 << 50
)

// Web configures which requests go to an app, and how they are proxied. Changes apply from the next request, without replacing workers.
type Web struct {
	// Protocol is ProtocolHTTP, ProtocolGRPC or ProtocolTCP; empty for ProtocolHTTP if there are hosts or paths, otherwise ProtocolTCP.
	Protocol string `json:"protocol,omitempty"`
	// Hosts are the site's names in lower-case ASCII; "*.example.com" matches all subdomains, but its certificate covers one level.
	Hosts []string `json:"hosts,omitempty"`
	// Paths are the app's path prefixes: "/api" and all below it, "/api*" for any suffix, "=/api" for exactly that path; empty for all.
	Paths []string `json:"paths,omitempty"`
	// TLS says where the certificate comes from; empty for TLSAuto.
	TLS TLSMode `json:"tls,omitempty"`
	// Sticky is the method that keeps a client's requests on one worker; empty for StickyNone.
	Sticky Sticky `json:"sticky,omitempty"`
	// Root is the absolute path of a folder whose files the node itself serves.
	Root string `json:"root,omitempty"`
	// MaxBody is the largest body of a request (bytes); 0 for no limit.
	MaxBody int64 `json:"max_body,omitempty"`
	// Rules apply to all of the app's requests, and Locations to requests under their path prefix. The longest prefix wins.
	Rules     Rules               `json:"rules,omitzero"`
	Locations map[string]Location `json:"locations,omitempty"`
	// Redirects send clients elsewhere. The most specific wins: first with a host, then without a star, then the longest.
	Redirects []Redirect `json:"redirects,omitempty"`
	// OwnPortClosed binds the app's own TCP ports to loopback only, so that other machines must go through its site.
	OwnPortClosed bool `json:"own_port_closed,omitempty"`
	// OwnPortOpen keeps those ports open on a cluster whose setting own_ports is closed.
	OwnPortOpen bool `json:"own_port_open,omitempty"`
	// Callers are the other projects that may connect to the site's closed port.
	Callers []string `json:"own_port_callers,omitempty"`
	// Assets are the files that open pages can still load after a deploy.
	Assets Assets `json:"assets,omitzero"`
	Edge
}

// IsZero reports whether no option is set.
func (w Web) IsZero() bool {
	return w.Protocol == "" &&
		len(w.Hosts) == 0 &&
		len(w.Paths) == 0 &&
		w.TLS == "" &&
		w.Sticky == "" &&
		w.Root == "" &&
		w.MaxBody == 0 &&
		!w.HasRules() &&
		w.Edge == Edge{} &&
		!w.OwnPortClosed &&
		!w.OwnPortOpen &&
		len(w.Callers) == 0 &&
		w.Assets.IsZero()
}

// HasRules reports whether there are Rules, Locations or Redirects, or Paths that use "=" or "*".
func (w Web) HasRules() bool {
	return !w.Rules.IsZero() || len(w.Locations)+len(w.Redirects) > 0 || hasPathModifier(w.Paths)
}

// RuleKeys returns the names of the rule settings in use.
func (w Web) RuleKeys() (out []string) {
	r := w.Rules
	for _, opt := range []struct {
		name string
		set  bool
	}{{"paths", hasPathModifier(w.Paths)}, {"redirects", len(w.Redirects) > 0}, {"headers", len(r.Headers) > 0},
		{"request_headers", len(r.RequestHeaders) > 0}, {"strip_path", r.StripPath}, {"allow", len(r.Allow) > 0},
		{"deny", len(r.Deny) > 0}, {"basic_auth", len(r.Users) > 0}, {"error_pages", len(r.ErrorPages) > 0},
		{"locations", len(w.Locations) > 0}} {
		if opt.set {
			out = append(out, opt.name)
		}
	}
	return out
}

// IsHTTP reports whether the node parses the app's requests and balances each one separately.
func (w Web) IsHTTP() bool {
	return w.TLS != TLSPassthrough &&
		(w.IsHTTPOnOwnPort() || (w.Protocol == "" && len(w.Hosts)+len(w.Paths) > 0))
}

// Wildcard returns the wildcard name that covers host, by replacing its first label with "*".
func Wildcard(host string) string {
	_, domain, _ := strings.Cut(host, ".")
	return "*." + domain
}

func (w Web) clone() Web {
	w.Hosts, w.Paths, w.Redirects = slices.Clone(w.Hosts), slices.Clone(w.Paths), slices.Clone(w.Redirects)
	w.Callers = slices.Clone(w.Callers)
	w.Rules, w.Locations, w.Assets.Folders = w.Rules.clone(), maps.Clone(w.Locations), maps.Clone(w.Assets.Folders)
	for p, l := range w.Locations {
		w.Locations[p] = l.clone()
	}
	return w
}

// MapPaths returns a copy of w with move applied to each file system path.
func (w Web) MapPaths(move func(path string) string) Web {
	w = w.clone()
	w.Root, w.MaintenancePage = move(w.Root), move(w.MaintenancePage)
	for prefix, dir := range w.Assets.Folders {
		w.Assets.Folders[prefix] = move(dir)
	}
	for _, pages := range w.AllErrorPages() {
		for status, path := range pages {
			pages[status] = move(path)
		}
	}
	return w
}

// AllErrorPages returns the ErrorPages of w and of its locations.
func (w Web) AllErrorPages() []map[string]string {
	all := []map[string]string{w.Rules.ErrorPages}
	for _, l := range w.Locations {
		all = append(all, l.ErrorPages)
	}
	return all
}

var webHost = regexp.MustCompile(`^(\*\.)?([a-z0-9_]([a-z0-9_-]*[a-z0-9_])?\.)*[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?$`)

const maxDNSLabel = 63

// IsHTTPOnOwnPort reports whether requests are also parsed and balanced on the app's own ports, not only on the shared site ports.
func (w Web) IsHTTPOnOwnPort() bool { return w.Protocol == ProtocolHTTP || w.Protocol == ProtocolGRPC }

func isWebHost(h string) bool {
	return len(h) <= maxHost && webHost.MatchString(h) &&
		!slices.ContainsFunc(strings.Split(h, "."), func(label string) bool { return len(label) > maxDNSLabel })
}

// validate returns all problems, joined. passable requires valid UTF-8 without NUL bytes; clip shortens a value for the message.
func (w Web) validate() error {
	problems := []error{
		oneOf("web.protocol", w.Protocol, "", ProtocolHTTP, ProtocolGRPC, ProtocolTCP),
		oneOf("web.tls", w.TLS, "", TLSAuto, TLSManual, TLSOff, TLSPassthrough),
		oneOf("web.sticky", w.Sticky, "", StickyNone, StickyAddress, StickyCookie),
		validateRange("web.max_body", float64(w.MaxBody), MaxBody),
		validateList("web.callers", w.Callers),
	}
	if len(w.Hosts) > MaxHosts || len(w.Paths) > MaxHosts {
		return errors.Join(append(problems, fmt.Errorf("web.hosts, web.paths: at most %d of each are allowed; "+
			"give a site further domains with: meshnode host add", MaxHosts))...)
	}
	for i, h := range w.Hosts {
		switch {
		case !isWebHost(h):
			problems = append(problems, fmt.Errorf("web.hosts: %q is not a valid name like shop.example.com or *.example.com", clip(h)))
		case slices.Contains(w.Hosts[:i], h):
			problems = append(problems, fmt.Errorf("web.hosts: %q is named twice", clip(h)))
		}
	}
	for i, pattern := range w.Paths {
		switch p, _ := parsePathPattern(pattern); {
		case !strings.HasPrefix(p, "/") ||
			strings.ContainsAny(p, "?#% ") ||
			!passable(p) ||
			strings.Contains(p, "//") ||
			slices.ContainsFunc(strings.Split(p, "/"), func(s string) bool { return s == "." || s == ".." }):
			problems = append(problems, fmt.Errorf("web.paths: %q is not a path prefix like /api", clip(pattern)))
		case slices.Contains(w.Paths[:i], pattern):
			problems = append(problems, fmt.Errorf("web.paths: %q is named twice", clip(pattern)))
		}
	}
	if w.Root != "" && (!filepath.IsAbs(w.Root) || !passable(w.Root)) {
		problems = append(problems, fmt.Errorf("web.root: %q is not an absolute path", clip(w.Root)))
	}
	if w.OwnPortClosed && len(w.Hosts)+len(w.Paths) == 0 {
		problems = append(problems,
			errors.New("web.own_port: without hosts, no client could reach the app; name its hosts, or leave own_port out"))
	}
	if w.TLS == TLSPassthrough && len(w.Hosts) == 0 {
		problems = append(problems, errors.New("web.tls: passthrough routes connections by host, but the app has no hosts"))
	}
	if keys := strings.Join(w.HTTPOnlyKeys(), ", "); keys != "" && !w.IsHTTP() {
		why := "the app has no hosts; name them, or set protocol http"
		if w.TLS == TLSPassthrough {
			why = "with tls passthrough no request is read"
		} else if w.Protocol == ProtocolTCP {
			why = "with protocol tcp no request is read"
		}
		problems = append(problems, fmt.Errorf("web: %s has no effect here: %s", keys, why))
	}
	return errors.Join(append(problems, w.Edge.validate(w), w.Rules.validate("web."), w.validateRouting(), w.Assets.validate())...)
}

// HTTPOnlyKeys returns the names of the settings in use that take effect only if the node parses requests.
func (w Web) HTTPOnlyKeys() (out []string) {
	for _, opt := range []struct {
		name string
		set  bool
	}{{"hosts", len(w.Hosts) > 0 && w.TLS != TLSPassthrough}, {"paths", len(w.Paths) > 0}, {"root", w.Root != ""},
		{"sticky", w.Sticky == StickyCookie}, {"max_body", w.MaxBody > 0},
		{"access_log", w.AccessLog}, {"rate_limit", w.RateLimit != Rate{}}, {"maintenance_page", w.MaintenancePage != ""},
		{"compress", w.Compress}, {"cache", w.Cache}, {"response_timeout", w.ResponseTimeout != 0},
		{"client_ca", w.ClientCA != ""}, {"assets", len(w.Assets.Folders) > 0}} {
		if opt.set {
			out = append(out, opt.name)
		}
	}
	return append(out, w.RuleKeys()...)
}

// IsSite reports whether clients reach the app by a host or a path.
func (w Web) IsSite() bool { return len(w.Hosts)+len(w.Paths) > 0 }

// Mount returns the URL path that an app is limited to, or "".
func (w Web) Mount() string {
	if len(w.Paths) == 0 {
		return ""
	}
	return strings.TrimRight(strings.TrimPrefix(slices.Min(w.Paths), "="), "/*")
}
