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

// redirectsOf reads an object of paths and what takes their place, or a list.
func redirectsOf(v value) (out []spec.Redirect, err error) {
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
			one, err := redirectOf(e.key, to)
			if err != nil {
				return nil, err
			}
			out = append(out, one)
		}
		return out, nil
	case list, text:
		all := v.list
		if v.kind == text {
			all = []value{v}
		}
		for _, e := range all {
			var some []spec.Redirect
			if e.kind == object {
				some = make([]spec.Redirect, 1)
				some[0], err = redirectOf("", e)
			} else {
				some, err = redirectLines(e)
			}
			if err != nil {
				return nil, err
			}
			out = append(out, some...)
		}
		return out, nil
	}
	return nil, fmt.Errorf("must be an object like { '/old': '/new' }, and not %s", v.kind)
}

// redirectOf reads { from, to, code }.
func redirectOf(from string, v value) (spec.Redirect, error) {
	to, code := "", 0
	for _, e := range v.keys {
		var err error
		switch snake(e.key) {
		case "from":
			from, err = e.value.scalar()
		case "to":
			to, err = e.value.scalar()
		case "code":
			code, err = e.value.count()
		default:
			err = unknown(e.key, []Option{{Keys: "from"}, {Keys: "to"}, {Keys: "code"}})
		}
		if err != nil {
			return spec.Redirect{}, fmt.Errorf("%s: %w", clip(e.key), err)
		}
	}
	return redirect(from, to, code)
}

// redirectLines reads a text with a redirect on each line.
func redirectLines(v value) (out []spec.Redirect, err error) {
	all, err := v.scalar()
	if err != nil {
		return nil, fmt.Errorf("must hold objects like { from: '/old', to: '/new' }, and not %s", v.kind)
	}
	for line := range strings.SplitSeq(all, "\n") {
		if line, _, _ = strings.Cut(strings.TrimSpace(line), " #"); line == "" || line[0] == '#' {
			continue
		}
		one, err := redirectLine(line)
		if err != nil {
			return nil, err
		}
		out = append(out, one...)
	}
	return out, nil
}

// redirectLine reads "from to", behind which a status may stand, or from=to.
func redirectLine(line string) ([]spec.Redirect, error) {
	words, code := strings.Fields(line), 0
	if len(words) == 1 {
		words = strings.SplitN(line, "=", 2)
	}
	if len(words) == 3 {
		n, err := strconv.Atoi(words[2])
		if err != nil {
			return nil, fmt.Errorf("%q is no status like 302", clip(words[2]))
		}
		code = n
	}
	if len(words) < 2 || len(words) > 3 {
		return nil, fmt.Errorf("%q: must be a path and where it leads, like /old /new", clip(line))
	}
	r, err := redirect(words[0], words[1], code)
	return []spec.Redirect{r}, err
}

// patterns are what other servers replace by a part of the path.
var patterns = regexp.MustCompile(`\$[a-z0-9_]+|\{[a-z0-9_.]+\}|/:[a-z]|[\^()]`)

// redirect makes one, with a from in the form that is compared.
func redirect(from, to string, code int) (r spec.Redirect, err error) {
	if code == 0 {
		code = 301
	}
	from, to = strings.TrimSpace(from), strings.TrimSpace(to)
	switch {
	case from == "" || to == "":
		return r, errors.New("a redirect needs from and to, like { from: '/old', to: '/new' }")
	case patterns.MatchString(from) || patterns.MatchString(to):
		return r, fmt.Errorf("%s to %s: the one pattern is /* at the end, as in '/blog/*': '/news/*'", clip(from), clip(to))
	}
	if _, rest, ok := strings.Cut(from, "://"); ok {
		from = rest
	}
	host, p := from, "/*"
	if i := strings.IndexByte(from, '/'); i >= 0 {
		host, p = from[:i], from[i:]
	} else if isBare(to) { // a host for a host: their paths are the same
		to = strings.TrimSuffix(to, "/") + "/*"
	}
	if host != "" {
		if host, err = hostOf(host); err != nil {
			return r, err
		}
	}
	if p, err = plainPath(p); err != nil {
		return r, err
	}
	return spec.Redirect{From: host + p, To: ascii(to), Code: code}, nil
}

// isBare reports whether a URL is a host alone.
func isBare(to string) bool {
	_, rest, ok := strings.Cut(to, "://")
	return ok && !strings.ContainsAny(strings.TrimSuffix(rest, "/"), "/?#")
}

// plainPath is a path in the one form in which paths are compared.
func plainPath(p string) (string, error) {
	plain, err := url.PathUnescape(p)
	if err != nil || !strings.HasPrefix(plain, "/") {
		return "", fmt.Errorf("%q: a path begins with /", clip(p))
	}
	clean := path.Clean(plain)
	if strings.HasSuffix(plain, "/") && clean != "/" {
		clean += "/"
	}
	return clean, nil
}

// ascii is a URL with letters of other scripts as browsers send them.
func ascii(to string) string {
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
