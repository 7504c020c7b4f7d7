package web

import (
	"bytes"
	"strings"

	"meshnode/balancer/web/http1"
)

// Redirect is a rule that redirects requests for a path.
type Redirect struct {
	Host  string // Host is a name or "*.domain"; empty matches all hosts of the site.
	Path  string // Path is normalized.
	Below bool   // Below also matches subpaths; the remainder replaces "/*" in To.
	To    string // To is a path or a URL.
	Code  int
}

// Redirects finds the most specific redirect for a request: by host first, then by exact path, then by longest prefix.
type Redirects struct {
	hosts   map[string]*hostRedirects
	anyHost hostRedirects
}

// hostRedirects are the redirects of one host, by path. A prefix is stored without its final slash.
type hostRedirects struct {
	exact, prefixes map[string]*Redirect
	lengths         uint64 // bit set of the key lengths in prefixes (capped at 63), to skip lookups
}

// NewRedirects indexes rules for lookup. It returns nil if there are none.
func NewRedirects(rules []Redirect) *Redirects {
	if len(rules) == 0 {
		return nil
	}
	r := &Redirects{hosts: make(map[string]*hostRedirects), anyHost: newHostRedirects()}
	for i := range rules {
		rule, forHost := &rules[i], &r.anyHost
		if rule.Host != "" {
			if forHost = r.hosts[rule.Host]; forHost == nil {
				h := newHostRedirects()
				forHost = &h
				r.hosts[rule.Host] = forHost
			}
		}
		if rule.Below {
			forHost.prefixes[rule.Path] = rule
			forHost.lengths |= 1 << min(len(rule.Path), 63)
		} else {
			forHost.exact[rule.Path] = rule
		}
	}
	return r
}

func newHostRedirects() hostRedirects {
	return hostRedirects{exact: make(map[string]*Redirect), prefixes: make(map[string]*Redirect)}
}

// findRule returns the redirect for a normalized path, or nil, and the number of path bytes it matched.
func (r *Redirects) findRule(host, path []byte) (rule *Redirect, n int) {
	if len(r.hosts) > 0 {
		name := string(normalizeHost(make([]byte, 0, 256), host))
		for key, domain := name, name; domain != ""; key = "*." + domain { // most specific domain first
			if forHost := r.hosts[key]; forHost != nil {
				if rule, n = forHost.findRule(path); rule != nil {
					return rule, n
				}
			}
			_, domain, _ = strings.Cut(domain, ".")
		}
	}
	return r.anyHost.findRule(path)
}

func (h *hostRedirects) findRule(path []byte) (*Redirect, int) {
	if len(h.exact) > 0 {
		if rule := h.exact[string(path)]; rule != nil {
			return rule, len(path)
		}
	}
	for n := len(path); h.lengths != 0 && n >= 0; n = bytes.LastIndexByte(path[:n], '/') {
		if h.lengths>>min(n, 63)&1 != 0 {
			if rule := h.prefixes[string(path[:n])]; rule != nil {
				return rule, n
			}
		}
	}
	return nil, 0
}

// buildLocation returns the Location header for r. The rule matched the first n bytes of the normalized path.
func (rule *Redirect) buildLocation(r *http1.Request, path []byte, n int) string {
	url := rule.To
	if before, after, ok := strings.Cut(url, "/*"); ok && rule.Below {
		rest, _ := pathRemainder(r.Path, path, n, nil)
		if _, name, ok := strings.Cut(before, "://"); len(rest) == 0 &&
			(before == "" || (ok && !strings.Contains(name, "/"))) { // no path
			rest = []byte{'/'}
		}
		url = before + string(rest) + after
	}
	if query := r.Target[len(r.Path):]; len(query) > 0 && !strings.Contains(url, "?") {
		page, fragment, ok := strings.Cut(url, "#")
		if url = page + string(query); ok {
			url += "#" + fragment
		}
	}
	return url
}

// pathRemainder returns the part of the normalized path after n bytes. It keeps the client's raw encoding if that is equivalent and does
// not start with two slashes, which would be read as a host. Otherwise it appends the re-encoded remainder to b.
func pathRemainder(raw, path []byte, n int, b []byte) (rest []byte, verbatim bool) {
	if len(raw) >= n && bytes.Equal(raw[:n], path[:n]) {
		rest = raw[n:]
		isHost := len(rest) > 1 &&
			rest[0] == '/' &&
			(rest[1] == '/' || rest[1] == '\\')
		if !isHost &&
			(bytes.Equal(rest, path[n:]) ||
				(len(rest) > 0 && rest[0] == '/' && bytes.Equal(http1.NormalizePath(rest, nil), path[n:]))) {
			return rest, true
		}
	}
	for _, c := range path[n:] {
		if (c >= 'a' && c <= 'z') ||
			(c >= 'A' && c <= 'Z') ||
			(c >= '0' && c <= '9') ||
			strings.IndexByte("/-._~!$&'()*+,;=:@", c) >= 0 {
			b = append(b, c)
		} else {
			b = append(b, '%', "0123456789ABCDEF"[c>>4], "0123456789ABCDEF"[c&15])
		}
	}
	return b, false
}

// stripPrefix removes prefix from r's path and target. path is the normalized form of r.Path.
func stripPrefix(r *http1.Request, path []byte, prefix string) {
	n := len(strings.TrimSuffix(prefix, "/"))
	if n == 0 || len(path) < n {
		return
	}
	switch rest, verbatim := pathRemainder(r.Path, path, n, nil); {
	case verbatim && len(rest) > 0 && rest[0] == '/':
		r.Target = r.Target[len(r.Path)-len(rest):]
		r.Path = rest
	default:
		if len(rest) == 0 || rest[0] != '/' {
			rest = append([]byte{'/'}, rest...)
		}
		r.Target = append(rest, r.Target[len(r.Path):]...)
		r.Path = r.Target[:len(rest)]
	}
}
