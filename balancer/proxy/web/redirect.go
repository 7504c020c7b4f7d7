package web

import (
	"bytes"
	"strings"

	"meshnode/balancer/proxy/web/http1"
)

// Redirect leads clients of a path to another place.
type Redirect struct {
	Host  string // Host that it is for, or *. and a domain; empty = all of the site
	Path  string // Path in its plain form
	Below bool   // Below: also all that is below the path. In To, "/*" is replaced by that.
	To    string // To is a path or a URL.
	Code  int
}

// Redirects find the most exact redirect for a request: one for its host, one for its very path, one for the longest path above that.
type Redirects struct {
	hosts map[string]*hostRedirects
	any   hostRedirects
}

// hostRedirects are the redirects of one host, by path. A prefix is stored without its final slash.
type hostRedirects struct {
	exact, below map[string]*Redirect
	sizes        uint64 // a bit for each length of the paths in below
}

// NewRedirects makes them ready for use; nil where there are none.
func NewRedirects(all []Redirect) *Redirects {
	if len(all) == 0 {
		return nil
	}
	r := &Redirects{hosts: make(map[string]*hostRedirects), any: newMoved()}
	for i := range all {
		one, of := &all[i], &r.any
		if one.Host != "" {
			if of = r.hosts[one.Host]; of == nil {
				m := newMoved()
				of = &m
				r.hosts[one.Host] = of
			}
		}
		if one.Below {
			of.below[one.Path] = one
			of.sizes |= 1 << min(len(one.Path), 63)
		} else {
			of.exact[one.Path] = one
		}
	}
	return r
}

func newMoved() hostRedirects {
	return hostRedirects{exact: make(map[string]*Redirect), below: make(map[string]*Redirect)}
}

// find returns the redirect of a path in its plain form, and how much of that is its own; nil = there is none.
func (r *Redirects) find(host, path []byte) (to *Redirect, n int) {
	if len(r.hosts) > 0 {
		name := string(plain(make([]byte, 0, 256), host))
		for key, domain := name, name; domain != ""; key = "*." + domain { // the nearest domain first
			if of := r.hosts[key]; of != nil {
				if to, n = of.find(path); to != nil {
					return to, n
				}
			}
			_, domain, _ = strings.Cut(domain, ".")
		}
	}
	return r.any.find(path)
}

func (m *hostRedirects) find(path []byte) (*Redirect, int) {
	if len(m.exact) > 0 {
		if to := m.exact[string(path)]; to != nil {
			return to, len(path)
		}
	}
	for n := len(path); m.sizes != 0 && n >= 0; n = bytes.LastIndexByte(path[:n], '/') {
		if m.sizes>>min(n, 63)&1 != 0 {
			if to := m.below[string(path[:n])]; to != nil {
				return to, n
			}
		}
	}
	return nil, 0
}

// location is where a request is led, of whose plain path n bytes are the redirect's own.
func (to *Redirect) location(r *http1.Request, path []byte, n int) string {
	where := to.To
	if before, after, ok := strings.Cut(where, "/*"); ok && to.Below {
		rest, _ := behind(r.Path, path, n, nil)
		if _, name, ok := strings.Cut(before, "://"); len(rest) == 0 && (before == "" || ok && !strings.Contains(name, "/")) { // a host alone
			rest = []byte{'/'}
		}
		where = before + string(rest) + after
	}
	if query := r.Target[len(r.Path):]; len(query) > 0 && !strings.Contains(where, "?") {
		page, part, ok := strings.Cut(where, "#")
		if where = page + string(query); ok {
			where += "#" + part
		}
	}
	return where
}

// behind returns what is behind the first n bytes of a path's plain form: as the path came where that means the same, else written anew, to b. At its beginning, two slashes would
// make a host of what follows.
func behind(came, path []byte, n int, b []byte) (rest []byte, asItCame bool) {
	if len(came) >= n && bytes.Equal(came[:n], path[:n]) {
		rest = came[n:]
		host := len(rest) > 1 && rest[0] == '/' && (rest[1] == '/' || rest[1] == '\\')
		if !host && (bytes.Equal(rest, path[n:]) || len(rest) > 0 && rest[0] == '/' && bytes.Equal(http1.Plain(rest, nil), path[n:])) {
			return rest, true
		}
	}
	for _, c := range path[n:] {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("/-._~!$&'()*+,;=:@", c) >= 0 {
			b = append(b, c)
		} else {
			b = append(b, '%', "0123456789ABCDEF"[c>>4], "0123456789ABCDEF"[c&15])
		}
	}
	return b, false
}

// strip takes a beginning off the path of a request, which has path as its plain form.
func strip(r *http1.Request, path []byte, beginning string) {
	n := len(strings.TrimSuffix(beginning, "/"))
	if n == 0 || len(path) < n {
		return
	}
	switch rest, asItCame := behind(r.Path, path, n, nil); {
	case asItCame && len(rest) > 0 && rest[0] == '/':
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
