package spec

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

const (
	// MaxLocations is the largest number of Locations of an app.
	MaxLocations = 256
	// MaxFilePatterns limits the locations that match file names, because each path location is combined with all of them.
	MaxFilePatterns = 32
	// MaxRedirects is the largest number of Redirects of an app.
	MaxRedirects = 1024
	// MaxTarget is the largest size of a path or URL (bytes).
	MaxTarget = 2 << 10
)

// Location overrides the app's settings for requests that match a path prefix or a file name pattern.
type Location struct {
	Rules
	// Off are the app's settings that do not apply here.
	Off []string `json:"off,omitempty"`
	// Port is the workers' port for these requests; 0 for the default.
	Port int `json:"port,omitempty"`
	// MaxBody is the maximum request body size (bytes); 0 for the app's limit.
	MaxBody int64 `json:"max_body,omitempty"`
	// ResponseTimeout is how long a worker may take to start its response (seconds); 0 for the app's timeout, negative for no limit.
	ResponseTimeout float64 `json:"response_timeout,omitempty"`
	// RateLimit limits one client's requests here, counted separately from other requests; zero for the app's limit.
	RateLimit Rate `json:"rate_limit,omitzero"`
}

// Redirect sends requests for a path to another path or URL.
type Redirect struct {
	// From is a path; a final "/*" includes all below it. A leading host limits it to that host.
	From string `json:"from"`
	// To is a path or a URL. Its "/*" is replaced by the part that From matched.
	To string `json:"to"`
	// Code is the status of the response.
	Code int `json:"code"`
}

// SplitFrom splits From into a host (empty for all of the app's hosts) and a path. subtree reports whether From ended in "/*".
func (r Redirect) SplitFrom() (host, path string, subtree bool) {
	i := max(0, strings.IndexByte(r.From, '/'))
	path, subtree = strings.CutSuffix(r.From[i:], "/*")
	return r.From[:i], path, subtree
}

// RedirectCodes returns the status codes that a redirect may use.
func RedirectCodes() []int { return []int{301, 302, 303, 307, 308} }

// LocationOffKeys returns the app settings that a location can turn off with Off.
func LocationOffKeys() []string {
	return []string{"headers", "request_headers", "strip_path", "allow", "deny", "basic_auth", "error_pages", "max_body", "rate_limit"}
}

func (l Location) clone() Location {
	l.Rules, l.Off = l.Rules.clone(), slices.Clone(l.Off)
	return l
}

// isCanonicalPath reports whether p is absolute, clean apart from a trailing slash, and passable (valid UTF-8 without NUL bytes).
func isCanonicalPath(p string) bool {
	clean := path.Clean(p)
	return strings.HasPrefix(p, "/") &&
		!strings.Contains(p, "//") &&
		(p == clean || p == clean+"/") &&
		passable(p) &&
		len(p) <= MaxTarget
}

func (w Web) validateRouting() error {
	if len(w.Locations) > MaxLocations || len(w.Redirects) > MaxRedirects {
		return fmt.Errorf("web.locations, web.redirects: at most %d and %d are allowed", MaxLocations, MaxRedirects)
	}
	var problems []error
	filePatterns := 0
	for _, p := range slices.Sorted(maps.Keys(w.Locations)) {
		if !strings.Contains(p, "/") {
			if filePatterns++; filePatterns == MaxFilePatterns+1 {
				problems = append(problems,
					fmt.Errorf("web.locations: at most %d may be names of files; write several into one, as '*.css *.js'", MaxFilePatterns))
			}
		}
		l, key := w.Locations[p], "web.locations."+clip(p)+"."
		if !isLocationPattern(p) {
			problems = append(problems,
				fmt.Errorf("web.locations: %q is not a path prefix like /admin or a file name like *.php", clip(p)))
		}
		problems = append(problems, l.Rules.validate(key), validateRange(key+"port", float64(l.Port), 65535),
			validateRange(key+"max_body", float64(l.MaxBody), MaxBody),
			validateRange(key+"response_timeout", max(l.ResponseTimeout, 0), MaxTimeout), l.RateLimit.validate(key+"rate_limit"))
		for _, setting := range l.Off {
			problems = append(problems, oneOf(key+"off", setting, LocationOffKeys()...))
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
	host, from, _ := r.SplitFrom()
	switch {
	case (from != "" && !isCanonicalPath(from)) || strings.ContainsAny(from, "*?"):
		return errors.New("is not a path like /old or /blog/*; a * is allowed only at the end")
	case host != "" && !w.servesHost(host):
		return fmt.Errorf("%s is not among the hosts of the app", clip(host))
	case !isRedirectTarget(r.To):
		return fmt.Errorf("%q is not a path like /new or a URL that begins with https:// or http://", clip(r.To))
	case !slices.Contains(RedirectCodes(), r.Code):
		return fmt.Errorf("%d is none of the statuses 301, 302, 303, 307 and 308", r.Code)
	case w.isRedirectLoop(r) && host == "" && strings.Contains(r.To, "://"):
		return fmt.Errorf("leads to %s, which it would redirect again; begin it with the host that it is for, like www.example.com/*",
			clip(r.To))
	case w.isRedirectLoop(r):
		return fmt.Errorf("leads to %s, which it would redirect again", clip(r.To))
	}
	return nil
}

func (w Web) servesHost(host string) bool {
	return slices.ContainsFunc(w.Hosts, func(h string) bool { return HostCovers(h, host) })
}

// HostCovers reports whether host matches pattern, which is a host name or a wildcard such as "*.example.com".
func HostCovers(pattern, host string) bool {
	domain, isWildcard := strings.CutPrefix(pattern, "*")
	return pattern == host || (isWildcard && strings.HasSuffix(host, domain))
}

func isRedirectTarget(to string) bool {
	rest, ok := strings.CutPrefix(to, "https://")
	if !ok {
		rest, ok = strings.CutPrefix(to, "http://")
	}
	if ok {
		ok = rest != "" && !strings.ContainsAny(rest[:1], "/?#:")
	} else {
		ok = strings.HasPrefix(to, "/") && !strings.HasPrefix(to, "//") && !strings.HasPrefix(to, `/\`)
	}
	return ok &&
		len(to) <= MaxTarget &&
		!strings.ContainsFunc(to, func(r rune) bool { return r <= ' ' || r >= 0x7f })
}

// isRedirectLoop reports whether r's target matches its own From, so that a client would be redirected again.
func (w Web) isRedirectLoop(r Redirect) bool {
	host, from, subtree := r.SplitFrom()
	to := r.To
	if _, rest, ok := strings.Cut(to, "://"); ok {
		i := strings.IndexAny(rest+"/", "/?#")
		name, _, _ := strings.Cut(strings.ToLower(rest[:i]), ":")
		if (host != "" && !HostCovers(host, name)) ||
			(host == "" && !w.servesHost(name)) {
			return false
		}
		to = rest[i:]
	}
	to, _, _ = strings.Cut(to, "#")
	to, _, _ = strings.Cut(to, "?")
	to = strings.TrimSuffix(to, "/*")
	if subtree {
		return Within(to, from)
	}
	return to == from || (from == "/" && to == "")
}

const maxFileNameBytes = 255

// parsePathPattern strips "=" or "*". "/api" matches that path and all below it, "/api*" any suffix, and "=/api" only that path.
func parsePathPattern(pattern string) (path string, hasModifier bool) {
	if exactPath, ok := strings.CutPrefix(pattern, "="); ok {
		return exactPath, true
	}
	prefix, ok := strings.CutSuffix(pattern, "*")
	return prefix, ok && prefix != "/"
}

func hasPathModifier(patterns []string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { _, ok := parsePathPattern(p); return ok })
}

// isLocationPattern reports whether pattern is a path pattern, or space-separated file or folder names such as "*.php .git".
func isLocationPattern(pattern string) bool {
	if p, _ := parsePathPattern(pattern); strings.HasPrefix(p, "/") {
		return isCanonicalPath(p) && p == path.Clean(p) && !strings.ContainsAny(p, "?#*")
	}
	names := strings.Fields(pattern)
	return len(names) > 0 &&
		len(pattern) <= MaxTarget &&
		pattern == strings.Join(names, " ") &&
		passable(pattern) &&
		!slices.ContainsFunc(names, func(name string) bool {
			plain := strings.TrimSuffix(strings.TrimPrefix(name, "*"), "*")
			return plain == "" ||
				len(name) > maxFileNameBytes ||
				strings.ContainsAny(plain, "/*?#=") ||
				!strings.ContainsAny(name, ".*")
		})
}
