package importer

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// pages are the files that the server answers errors with. NGINX's own pages are left out.
func (v *server) pages(s scope) map[string]string {
	found := map[string]string{}
	for _, d := range s.said["error_page"] {
		uri := d.last()
		file := ""
		switch {
		case strings.HasPrefix(uri, "@"):
			if slices.Contains(d.args, "404") { // what is not a file is the program's: see files
				continue
			}
			named := v.named[uri]
			inner := s.with(named.block)
			for _, c := range named.block {
				if c.name == "try_files" || c.name == "rewrite" {
					file = inner.root + c.arg(map[string]int{"try_files": 0, "rewrite": 1}[c.name])
				}
			}
		case strings.HasPrefix(uri, "/") && !strings.Contains(uri, "$"):
			file = v.fileAt(uri)
		}
		switch {
		case strings.Contains(file, "/usr/share/nginx/") || strings.HasPrefix(file, "/var/www/html/50x."):
			continue
		case !strings.HasPrefix(file, "/"):
			v.notes.add(d, "write the file of this page into error_pages of the app")
			continue
		}
		if s.last("proxy_intercept_errors").arg(0) == "on" {
			v.notes.add(d, "the app's error responses go out as they are; have it show this page")
		}
		for _, word := range d.args[:len(d.args)-1] {
			if n, err := strconv.Atoi(word); err == nil && n >= 400 && n < 600 && n != 497 {
				found[word] = file
			}
		}
	}
	return found
}

// fileAt is the file that a path of the server is; empty where none can be.
func (v *server) fileAt(uri string) string {
	s := v.scope
	root := s.root
	for _, d := range v.block {
		if d.name != "location" || d.last() != uri && strings.TrimPrefix(d.last(), "=") != uri {
			continue
		}
		inner := s.with(d.block)
		root = inner.root
		for _, c := range d.block {
			if c.name == "alias" {
				return s.filled(c.arg(0))
			}
		}
	}
	if root == "" {
		return ""
	}
	return root + uri
}

// refuses reports whether a status keeps clients out.
func refuses(code string) bool {
	return slices.Contains([]string{"401", "403", "404", "410", "444"}, code)
}

var (
	ownHost = regexp.MustCompile(`^(https?|\$scheme|\$http_x_forwarded_proto)://\$(host|http_host|server_name)(:\d+)?`)
	whole   = regexp.MustCompile(`^(\^?((\(\.\*\)|/\(\.\*\)|/\?\(\.\*\)|\.\*|/\.\*)\$?|/)?|\$)$`) // not ^/$, which is the root alone
)

// leads adds a redirect from a path, or from all that is below it too, to a target with variables. It reports whether an app file can say it.
func (v *server) leads(d directive, from string, below bool, to, code string) bool {
	if code == "" {
		code = "302"
	}
	to = strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(to, "$is_args$args"), "?$args"), "?$query_string")
	to = ownHost.ReplaceAllString(strings.TrimSuffix(to, "?"), "")
	for _, rest := range []string{"$request_uri", "$uri", "$document_uri", "$1"} {
		head, ok := strings.CutSuffix(to, rest)
		if !ok {
			continue
		}
		if rest == "$1" { // what was below the path
			to = strings.TrimSuffix(head, "/") + "/*"
			break
		}
		if to = strings.TrimSuffix(head, "/") + strings.TrimSuffix(from, "/"); below {
			to += "/*"
		}
		break
	}
	if to = v.constant(to); to == "" {
		to = "/"
	}
	if strings.Contains(to, "$") || strings.ContainsAny(from, "()[]\\+?") {
		return false
	}
	if below {
		from = strings.TrimSuffix(from, "/") + "/*"
	}
	v.moves = append(v.moves, move{from: from, to: to, code: code, at: d})
	return true
}

// rewritten reads a rewrite. It reports whether the app is to get paths without the beginning.
func (v *server) rewritten(d directive, path string) (strips bool) {
	pattern, to, flag := d.arg(0), d.arg(1), d.arg(2)
	outside := flag == "permanent" || flag == "redirect" || strings.Contains(to, "://")
	code := map[string]string{"permanent": "301"}[flag]
	paths, names, exact := meant(pattern)
	switch {
	case outside && whole.MatchString(pattern):
		if !v.everything(d, strings.Replace(to, "$1", "$request_uri", 1), code) && !v.leads(d, "/", true, to, code) {
			v.notes.add(d, whyAnswer, "all paths")
		}
	case outside && len(names) == 0 && (exact || strings.Contains(to, "$1") && strings.Contains(pattern, "/(.+)")):
		for _, p := range paths {
			from, only := strings.CutPrefix(p, "=")
			if !v.leads(d, strings.TrimSuffix(from, "*"), !only, to, code) {
				v.notes.add(d, whyAnswer, strings.Trim(p, "=*"))
			} else if !only {
				v.notes.know(d, "%s itself is redirected too", strings.TrimSuffix(p, "*"))
			}
		}
	case outside:
		v.notes.add(d, "regular expressions are not available; write these paths into redirects of the app, or answer them there")
	case path != "/" && (to == "/$1" || to == "$1") && slices.ContainsFunc(paths, func(p string) bool { return strings.TrimSuffix(p, "*") == path }),
		path != "/" && (to == "/$1" || to == "$1") && slices.Contains(names, path[1:]+"*"): // without ^
		v.notes.know(d, "%s alone reaches the app as /", path)
		return true
	case holds(v.block, "proxy_pass"):
		v.rest(d)
	case whole.MatchString(pattern) && strings.HasSuffix(to, ".html"): // one page for all paths, which files reads
	case strings.Contains(to, ".php"): // which the scripts are
	default:
		v.rest(d)
	}
	return false
}
