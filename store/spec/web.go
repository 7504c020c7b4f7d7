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

// Protocols that an app's clients speak, as far as the node takes part in it.
const (
	// ProtocolTCP: a connection is one worker's, whatever is said on it.
	ProtocolTCP = "tcp"
	// ProtocolHTTP: each request is placed for itself.
	ProtocolHTTP = "http"
	// ProtocolGRPC is ProtocolHTTP with workers that speak HTTP/2 without TLS.
	ProtocolGRPC = "grpc"
)

// TLSMode says where the certificate comes from of an app's hosts.
type TLSMode string

const (
	// TLSAuto has the cluster get one by ACME.
	TLSAuto TLSMode = "auto"
	// TLSManual takes one that an operator has imported.
	TLSManual TLSMode = "manual"
	// TLSOff serves the hosts in plain text alone.
	TLSOff TLSMode = "off"
	// TLSPassthrough leaves TLS to the app's workers: a connection is one worker's, and no request is read.
	TLSPassthrough TLSMode = "passthrough"
)

// Sticky is what makes all requests of a client go to one worker.
type Sticky string

const (
	// StickyNone: nothing does.
	StickyNone Sticky = "none"
	// StickyAddress: the client's address.
	StickyAddress Sticky = "address"
	// StickyCookie: a cookie that the node sets.
	StickyCookie Sticky = "cookie"
)

// Limits of Web.
const (
	// MaxHosts is the largest number of hosts of an app, and of paths (count).
	MaxHosts = 256
	// MaxBody is the largest limit on the body of a request (bytes).
	MaxBody = 1 << 50
)

// Web says which requests are an app's, and how they come. It holds from the next request on, with no worker replaced.
type Web struct {
	// Protocol is ProtocolHTTP, ProtocolGRPC or ProtocolTCP; empty for ProtocolHTTP where there are hosts or paths, and else ProtocolTCP.
	Protocol string `json:"protocol,omitempty"`
	// Hosts are the names of the app's site, in lower case and ASCII; "*.example.com" stands for all names below that domain (a certificate for one level).
	Hosts []string `json:"hosts,omitempty"`
	// Paths are the app's path prefixes: "/api" and all below it, "/api*" for any suffix, "=/api" for exactly that path; empty for all.
	Paths []string `json:"paths,omitempty"`
	// TLS says where the certificate comes from; empty for TLSAuto.
	TLS TLSMode `json:"tls,omitempty"`
	// Sticky is what makes all requests of a client go to one worker; empty for StickyNone.
	Sticky Sticky `json:"sticky,omitempty"`
	// Root is the absolute path of a folder whose files the node itself serves.
	Root string `json:"root,omitempty"`
	// MaxBody is the largest body of a request (bytes); 0 for no limit.
	MaxBody int64 `json:"max_body,omitempty"`
	// Rules hold for all requests of the app, and Locations for requests whose paths begin with one of theirs. The longest one decides.
	Rules     Rules               `json:"rules,omitzero"`
	Locations map[string]Location `json:"locations,omitempty"`
	// Redirects send clients elsewhere. The most exact one decides: one with a host, one without a star, the longest.
	Redirects []Redirect `json:"redirects,omitempty"`
	// OwnPortClosed opens the app's own TCP addresses on the loopback only, so that other machines come by its site.
	OwnPortClosed bool `json:"own_port_closed,omitempty"`
	// Assets are the files that open pages can still load after a deploy.
	Assets Assets `json:"assets,omitzero"`
	// Edge is what else a proxy in front would do.
	Edge
}

// IsZero reports whether nothing was asked for.
func (w Web) IsZero() bool {
	return w.Protocol == "" && len(w.Hosts) == 0 && len(w.Paths) == 0 && w.TLS == "" && w.Sticky == "" && w.Root == "" && w.MaxBody == 0 && !w.Ruled() && w.Edge == Edge{} &&
		!w.OwnPortClosed && w.Assets.IsZero()
}

// Ruled reports whether there are Rules, Locations or Redirects, or Paths that are more than whole segments.
func (w Web) Ruled() bool {
	return !w.Rules.IsZero() || len(w.Locations)+len(w.Redirects) > 0 || exact(w.Paths)
}

// RuleKeys are the keys of the rules that are set.
func (w Web) RuleKeys() (out []string) {
	r := w.Rules
	for _, o := range []struct {
		name string
		set  bool
	}{{"paths", exact(w.Paths)}, {"redirects", len(w.Redirects) > 0}, {"headers", len(r.Headers) > 0}, {"request_headers", len(r.RequestHeaders) > 0}, {"strip_path", r.StripPath}, {"allow", len(r.Allow) > 0},
		{"deny", len(r.Deny) > 0}, {"basic_auth", len(r.Users) > 0}, {"error_pages", len(r.ErrorPages) > 0}, {"locations", len(w.Locations) > 0}} {
		if o.set {
			out = append(out, o.name)
		}
	}
	return out
}

// HTTP reports whether each request is placed for itself.
func (w Web) HTTP() bool {
	return w.TLS != TLSPassthrough && (w.AtOwnPort() || w.Protocol == "" && len(w.Hosts)+len(w.Paths) > 0)
}

// Wildcard is the one wildcard that a host comes under: it stands for exactly one label.
func Wildcard(host string) string {
	_, domain, _ := strings.Cut(host, ".")
	return "*." + domain
}

func (w Web) clone() Web {
	w.Hosts, w.Paths, w.Redirects = slices.Clone(w.Hosts), slices.Clone(w.Paths), slices.Clone(w.Redirects)
	w.Rules, w.Locations, w.Assets.Folders = w.Rules.clone(), maps.Clone(w.Locations), maps.Clone(w.Assets.Folders)
	for p, l := range w.Locations {
		w.Locations[p] = l.clone()
	}
	return w
}

// Moved returns w with the paths of its files as move has them.
func (w Web) Moved(move func(path string) string) Web {
	w = w.clone()
	w.Root, w.MaintenancePage = move(w.Root), move(w.MaintenancePage)
	for prefix, dir := range w.Assets.Folders {
		w.Assets.Folders[prefix] = move(dir)
	}
	for _, pages := range w.Pages() {
		for status, path := range pages {
			pages[status] = move(path)
		}
	}
	return w
}

// Pages are the ErrorPages of w and of its locations.
func (w Web) Pages() []map[string]string {
	all := []map[string]string{w.Rules.ErrorPages}
	for _, l := range w.Locations {
		all = append(all, l.ErrorPages)
	}
	return all
}

var webHost = regexp.MustCompile(`^(\*\.)?([a-z0-9_]([a-z0-9_-]*[a-z0-9_])?\.)*[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?$`)

// maxLabel is the length of the longest part of a host's name between two dots.
const maxLabel = 63

// AtOwnPort reports whether requests are placed one by one at the app's own ports too.
func (w Web) AtOwnPort() bool { return w.Protocol == ProtocolHTTP || w.Protocol == ProtocolGRPC }

func isWebHost(h string) bool {
	return len(h) <= maxHost && webHost.MatchString(h) && !slices.ContainsFunc(strings.Split(h, "."), func(label string) bool { return len(label) > maxLabel })
}

func (w Web) validate() error {
	problems := []error{
		oneOf("web.protocol", w.Protocol, "", ProtocolHTTP, ProtocolGRPC, ProtocolTCP),
		oneOf("web.tls", w.TLS, "", TLSAuto, TLSManual, TLSOff, TLSPassthrough),
		oneOf("web.sticky", w.Sticky, "", StickyNone, StickyAddress, StickyCookie),
		validateRange("web.max_body", float64(w.MaxBody), MaxBody),
	}
	if len(w.Hosts) > MaxHosts || len(w.Paths) > MaxHosts {
		return errors.Join(append(problems, fmt.Errorf("web.hosts, web.paths: at most %d of each are allowed", MaxHosts))...)
	}
	for i, h := range w.Hosts {
		switch {
		case !isWebHost(h):
			problems = append(problems, fmt.Errorf("web.hosts: %q is no name like shop.example.com or *.example.com", clip(h)))
		case slices.Contains(w.Hosts[:i], h):
			problems = append(problems, fmt.Errorf("web.hosts: %q is named twice", clip(h)))
		}
	}
	for i, word := range w.Paths {
		switch p, _ := beginning(word); {
		case !strings.HasPrefix(p, "/") || strings.ContainsAny(p, "?#% ") || !passable(p) || strings.Contains(p, "//") || slices.ContainsFunc(strings.Split(p, "/"), func(s string) bool { return s == "." || s == ".." }):
			problems = append(problems, fmt.Errorf("web.paths: %q is no beginning of a path like /api", clip(word)))
		case slices.Contains(w.Paths[:i], word):
			problems = append(problems, fmt.Errorf("web.paths: %q is named twice", clip(word)))
		}
	}
	if w.Root != "" && (!filepath.IsAbs(w.Root) || !passable(w.Root)) {
		problems = append(problems, fmt.Errorf("web.root: %q is not an absolute path", clip(w.Root)))
	}
	if w.OwnPortClosed && len(w.Hosts)+len(w.Paths) == 0 {
		problems = append(problems, errors.New("web.own_port: without hosts, no client could reach the app; name its hosts, or leave own_port out"))
	}
	if w.TLS == TLSPassthrough && len(w.Hosts) == 0 {
		problems = append(problems, errors.New("web.tls: with passthrough a connection is told by its host, and there are no hosts"))
	}
	if asked := strings.Join(w.OfRequests(), ", "); asked != "" && !w.HTTP() {
		why := "the app has no hosts; name them, or set protocol http"
		if w.TLS == TLSPassthrough {
			why = "with tls passthrough no request is read"
		} else if w.Protocol == ProtocolTCP {
			why = "with protocol tcp no request is read"
		}
		problems = append(problems, fmt.Errorf("web: %s means nothing here: %s", asked, why))
	}
	return errors.Join(append(problems, w.Edge.validate(w), w.Rules.validate("web."), w.validateParts(), w.Assets.validate())...)
}

// OfRequests are the keys that are set and that mean something only where requests are read.
func (w Web) OfRequests() (out []string) {
	for _, o := range []struct {
		name string
		set  bool
	}{{"hosts", len(w.Hosts) > 0 && w.TLS != TLSPassthrough}, {"paths", len(w.Paths) > 0}, {"root", w.Root != ""}, {"sticky", w.Sticky == StickyCookie}, {"max_body", w.MaxBody > 0},
		{"access_log", w.AccessLog}, {"rate_limit", w.RateLimit != Rate{}}, {"maintenance_page", w.MaintenancePage != ""}, {"compress", w.Compress}, {"response_timeout", w.ResponseTimeout != 0},
		{"client_ca", w.ClientCA != ""}, {"assets", len(w.Assets.Folders) > 0}} {
		if o.set {
			out = append(out, o.name)
		}
	}
	return append(out, w.RuleKeys()...)
}

// IsSite reports whether clients reach the app by a host or a path.
func (w Web) IsSite() bool { return len(w.Hosts)+len(w.Paths) > 0 }
