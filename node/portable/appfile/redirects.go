package appfile

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

// readRedirects reads an object that maps paths to targets, a string with one redirect per line, or a list of strings and objects.
func readRedirects(v value) (out []spec.Redirect, err error) {
	switch v.kind {
	case object:
		for _, e := range v.keys {
			to := value{kind: object, keys: []entry{{key: "to", value: e.value}}}
			if e.value.kind == object {
				to = e.value
			}
			if e.value.kind == null {
				continue
			}
			redirect, err := readRedirectObject(e.key, to)
			if err != nil {
				return nil, err
			}
			out = append(out, redirect)
		}
		return out, nil
	case list, text:
		all := v.list
		if v.kind == text {
			all = []value{v}
		}
		for _, e := range all {
			var parsed []spec.Redirect
			if e.kind == object {
				parsed = make([]spec.Redirect, 1)
				parsed[0], err = readRedirectObject("", e)
			} else {
				parsed, err = readRedirectLines(e)
			}
			if err != nil {
				return nil, err
			}
			out = append(out, parsed...)
		}
		return out, nil
	}
	return nil, fmt.Errorf("must be an object like { '/old': '/new' }, not %s", v.kind)
}

func readRedirectObject(from string, v value) (spec.Redirect, error) {
	to, code := "", 0
	for _, e := range v.keys {
		var err error
		switch toSnakeCase(e.key) {
		case "from":
			from, err = e.value.scalar()
		case "to":
			to, err = e.value.scalar()
		case "code":
			code, err = e.value.count()
		default:
			err = unknownKeyError(e.key, []Option{{Keys: "from"}, {Keys: "to"}, {Keys: "code"}})
		}
		if err != nil {
			return spec.Redirect{}, fmt.Errorf("%s: %w", clip(e.key), err)
		}
	}
	return newRedirect(from, to, code)
}

func readRedirectLines(v value) (out []spec.Redirect, err error) {
	all, err := v.scalar()
	if err != nil {
		return nil, fmt.Errorf("must hold objects like { from: '/old', to: '/new' }, not %s", v.kind)
	}
	for line := range strings.SplitSeq(all, "\n") {
		if line, _, _ = strings.Cut(strings.TrimSpace(line), " #"); line == "" || line[0] == '#' {
			continue
		}
		parsed, err := parseRedirect(line)
		if err != nil {
			return nil, err
		}
		out = append(out, parsed...)
	}
	return out, nil
}

// parseRedirect parses "from to", "from to status" or "from=to".
func parseRedirect(line string) ([]spec.Redirect, error) {
	words, code := strings.Fields(line), 0
	if len(words) == 1 {
		words = strings.SplitN(line, "=", 2)
	}
	if len(words) == 3 {
		n, err := strconv.Atoi(words[2])
		if err != nil {
			return nil, fmt.Errorf("%q is not a status code, like 302", clip(words[2]))
		}
		code = n
	}
	if len(words) < 2 || len(words) > 3 {
		return nil, fmt.Errorf("%q: must be a path and its target, like /old /new", clip(line))
	}
	r, err := newRedirect(words[0], words[1], code)
	return []spec.Redirect{r}, err
}

// unsupportedPattern matches the placeholders and regular expressions of other web servers, such as $1, {path} and /:id.
var unsupportedPattern = regexp.MustCompile(`\$[a-z0-9_]+|\{[a-z0-9_.]+\}|/:[a-z]|[\^()]`)

// newRedirect validates a redirect and normalizes from for matching.
func newRedirect(from, to string, code int) (r spec.Redirect, err error) {
	if code == 0 {
		code = 301
	}
	from, to = strings.TrimSpace(from), strings.TrimSpace(to)
	switch {
	case from == "" || to == "":
		return r, errors.New("a redirect needs from and to, like { from: '/old', to: '/new' }")
	case unsupportedPattern.MatchString(from) || unsupportedPattern.MatchString(to):
		return r, fmt.Errorf("%s to %s: the only supported pattern is a trailing /*, like '/blog/*': '/news/*'", clip(from), clip(to))
	}
	if _, rest, ok := strings.Cut(from, "://"); ok {
		from = rest
	}
	host, p := from, "/*"
	if i := strings.IndexByte(from, '/'); i >= 0 {
		host, p = from[:i], from[i:]
	} else if isHostOnly(to) { // a host-to-host redirect keeps the path
		to = strings.TrimSuffix(to, "/") + "/*"
	}
	if host != "" {
		if host, err = hostOf(host); err != nil {
			return r, err
		}
	}
	if p, err = normalizePath(p); err != nil {
		return r, err
	}
	return spec.Redirect{From: host + p, To: escapeNonASCII(to), Code: code}, nil
}

func isHostOnly(to string) bool {
	_, rest, ok := strings.Cut(to, "://")
	return ok && !strings.ContainsAny(strings.TrimSuffix(rest, "/"), "/?#")
}

// normalizePath unescapes and cleans a URL path for matching. It keeps a trailing slash.
func normalizePath(p string) (string, error) {
	unescaped, err := url.PathUnescape(p)
	if err != nil || !strings.HasPrefix(unescaped, "/") {
		return "", fmt.Errorf("%q: a path must begin with /", clip(p))
	}
	clean := path.Clean(unescaped)
	if strings.HasSuffix(unescaped, "/") && clean != "/" {
		clean += "/"
	}
	return clean, nil
}

// escapeNonASCII percent-encodes the non-ASCII bytes of a URL, as browsers do.
func escapeNonASCII(to string) string {
	var b strings.Builder
	for i := range len(to) {
		if to[i] < 0x80 {
			b.WriteByte(to[i])
		} else {
			fmt.Fprintf(&b, "%%%02X", to[i])
		}
	}
	return b.String()
}
