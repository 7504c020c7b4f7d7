package spec

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// Limits of a site's parts.
const (
	// MaxLocations is the largest number of Locations of an app.
	MaxLocations = 256
	// MaxNamed is the largest number of locations that are file names: each of the others is looked at with them.
	MaxNamed = 32
	// MaxRedirects is the largest number of Redirects of an app.
	MaxRedirects = 1024
	// MaxTarget is the largest size of a path or URL (bytes).
	MaxTarget = 2 << 10
)

// Location is what holds for the requests of an app whose paths begin with a certain one, in the place of what the app says.
type Location struct {
	Rules
	// Off are the app's keys that do not apply here.
	Off []string `json:"off,omitempty"`
	// Port is the workers' port for these requests; 0 for the usual one.
	Port int `json:"port,omitempty"`
	// MaxBody is the largest body of a request (bytes); 0 for that of the app.
	MaxBody int64 `json:"max_body,omitempty"`
	// ResponseTimeout is how long a worker may take until its response begins (seconds); 0 for that of the app, negative for no limit.
	ResponseTimeout float64 `json:"response_timeout,omitempty"`
	// RateLimit bounds the requests of one client here, beside requests elsewhere; zero for that of the app.
	RateLimit Rate `json:"rate_limit,omitzero"`
}

// Redirect sends clients of a path to another place.
type Redirect struct {
	// From is a path; a final "/*" includes all below it. A leading host limits it to that host.
	From string `json:"from"`
	// To is a path or a URL. Its "/*" is replaced by the part that From matched.
	To string `json:"to"`
	// Code is the status of the response.
	Code int `json:"code"`
}

// Host is the one that a redirect is for, empty for all of the app; path is the rest of From, and below tells that it ended with "/*".
func (r Redirect) Host() (host, path string, below bool) {
	at := max(0, strings.IndexByte(r.From, '/'))
	path, below = strings.CutSuffix(r.From[at:], "/*")
	return r.From[:at], path, below
}

// Codes are the statuses that a redirect may have.
func Codes() []int { return []int{301, 302, 303, 307, 308} }

// Takeable are the keys of an app that a location may take back.
func Takeable() []string {
	return []string{"headers", "request_headers", "strip_path", "allow", "deny", "basic_auth", "error_pages", "max_body", "rate_limit"}
}

func (l Location) clone() Location {
	l.Rules, l.Off = l.Rules.clone(), slices.Clone(l.Off)
	return l
}

// isPlainPath reports whether a path has the one form in which paths are compared.
func isPlainPath(p string) bool {
	clean := path.Clean(p)
	return strings.HasPrefix(p, "/") && !strings.Contains(p, "//") && (p == clean || p == clean+"/") && passable(p) && len(p) <= MaxTarget
}

func (w Web) validateParts() error {
	if len(w.Locations) > MaxLocations || len(w.Redirects) > MaxRedirects {
		return fmt.Errorf("web.locations, web.redirects: at most %d and %d are allowed", MaxLocations, MaxRedirects)
	}
	var problems []error
	named := 0
	for _, p := range slices.Sorted(maps.Keys(w.Locations)) {
		if !strings.Contains(p, "/") {
			if named++; named == MaxNamed+1 {
				problems = append(problems, fmt.Errorf("web.locations: at most %d may be names of files; write several into one, as '*.css *.js'", MaxNamed))
			}
		}
		l, key := w.Locations[p], "web.locations."+clip(p)+"."
		if !isLocation(p) {
			problems = append(problems, fmt.Errorf("web.locations: %q is no beginning of a path like /admin, and no name like *.php", clip(p)))
		}
		problems = append(problems, l.Rules.validate(key), validateRange(key+"port", float64(l.Port), 65535), validateRange(key+"max_body", float64(l.MaxBody), MaxBody),
			validateRange(key+"response_timeout", max(l.ResponseTimeout, 0), MaxTimeout), l.RateLimit.validate(key+"rate_limit"))
		for _, word := range l.Off {
			problems = append(problems, oneOf(key+"off", word, Takeable()...))
		}
	}
	for i, r := range w.Redirects {
		if err := w.validateRedirect(r); err != nil {
			problems = append(problems, fmt.Errorf("web.redirects: %s: %w", clip(r.From), err))
		} else if slices.ContainsFunc(w.Redirects[:i], func(other Redirect) bool { return other.From == r.From }) {
			problems = append(problems, fmt.Errorf("web.redirects: %s is named twice", clip(r.From)))
		}
	}
	return errors.Join(problems...)
}

func (w Web) validateRedirect(r Redirect) error {
	host, from, _ := r.Host()
	switch {
	case from != "" && !isPlainPath(from) || strings.ContainsAny(from, "*?"):
		return errors.New("is no path like /old or /blog/*; a star stands at the end alone")
	case host != "" && !w.serves(host):
		return fmt.Errorf("%s is not among the hosts of the app", clip(host))
	case !isTarget(r.To):
		return fmt.Errorf("%q is no path like /new, and no URL that begins with https:// or http://", clip(r.To))
	case !slices.Contains(Codes(), r.Code):
		return fmt.Errorf("%d is none of the statuses 301, 302, 303, 307 and 308", r.Code)
	case w.loops(r) && host == "" && strings.Contains(r.To, "://"):
		return fmt.Errorf("leads to %s, which it would redirect again; begin it with the host that it is for, like www.example.com/*", clip(r.To))
	case w.loops(r):
		return fmt.Errorf("leads to %s, which it would redirect again", clip(r.To))
	}
	return nil
}

// serves reports whether a host is one of the app's.
func (w Web) serves(host string) bool {
	return slices.ContainsFunc(w.Hosts, func(h string) bool { return HostCovers(h, host) })
}

// HostCovers reports whether a host, or all names below a domain, stand for another one too.
func HostCovers(h, host string) bool {
	domain, wild := strings.CutPrefix(h, "*")
	return h == host || wild && strings.HasSuffix(host, domain)
}

func isTarget(to string) bool {
	rest, ok := strings.CutPrefix(to, "https://")
	if !ok {
		rest, ok = strings.CutPrefix(to, "http://")
	}
	if ok {
		ok = rest != "" && !strings.ContainsAny(rest[:1], "/?#:")
	} else {
		ok = strings.HasPrefix(to, "/") && !strings.HasPrefix(to, "//") && !strings.HasPrefix(to, `/\`)
	}
	return ok && len(to) <= MaxTarget && !strings.ContainsFunc(to, func(r rune) bool { return r <= ' ' || r >= 0x7f })
}

// loops reports whether the place that a redirect leads to is one that it is for. Without a star in To all that is below comes to the same place.
func (w Web) loops(r Redirect) bool {
	host, from, below := r.Host()
	to := r.To
	if _, rest, ok := strings.Cut(to, "://"); ok {
		at := strings.IndexAny(rest+"/", "/?#")
		name, _, _ := strings.Cut(strings.ToLower(rest[:at]), ":")
		if host != "" && !HostCovers(host, name) || host == "" && !w.serves(name) {
			return false
		}
		to = rest[at:]
	}
	to, _, _ = strings.Cut(to, "#")
	to, _, _ = strings.Cut(to, "?")
	to = strings.TrimSuffix(to, "/*")
	if below {
		return Within(to, from)
	}
	return to == from || from == "/" && to == ""
}

// maxName is the longest name of a file or folder in a location (bytes).
const maxName = 255

// beginning takes the marks off a word that says how paths begin: "/api" is that path and all below it, "/api*" all paths that begin with these letters, and "=/api" that path alone.
func beginning(word string) (path string, marked bool) {
	if only, ok := strings.CutPrefix(word, "="); ok {
		return only, true
	}
	letters, ok := strings.CutSuffix(word, "*")
	return letters, ok && letters != "/"
}

// exact reports whether one of some beginnings is more than whole segments.
func exact(words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { _, marked := beginning(word); return marked })
}

// isLocation reports whether a word says what a location is for: a beginning of paths, or names of files and folders with blanks between them. A star at the beginning or the end of
// a name stands for any letters.
func isLocation(word string) bool {
	if p, _ := beginning(word); strings.HasPrefix(p, "/") {
		return isPlainPath(p) && p == path.Clean(p) && !strings.ContainsAny(p, "?#*")
	}
	names := strings.Fields(word)
	return len(names) > 0 && len(word) <= MaxTarget && word == strings.Join(names, " ") && passable(word) && !slices.ContainsFunc(names, func(name string) bool {
		plain := strings.TrimSuffix(strings.TrimPrefix(name, "*"), "*")
		return plain == "" || len(name) > maxName || strings.ContainsAny(plain, "/*?#=") || !strings.ContainsAny(name, ".*")
	})
}
