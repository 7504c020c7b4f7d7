package importer

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// readErrorPages returns the error page files by status code, omitting NGINX's default pages.
func (srv *nginxServer) readErrorPages(s scope) map[string]string {
	pages := map[string]string{}
	for _, d := range s.groups["error_page"] {
		uri := d.lastArg()
		file := ""
		switch {
		case strings.HasPrefix(uri, "@"):
			if slices.Contains(d.args, "404") { // a fallback to the program; see addFileRoute
				continue
			}
			named := srv.named[uri]
			inner := s.enterBlock(named.block)
			for _, c := range named.block {
				if c.name == "try_files" || c.name == "rewrite" {
					file = inner.root + c.arg(map[string]int{"try_files": 0, "rewrite": 1}[c.name])
				}
			}
		case strings.HasPrefix(uri, "/") && !strings.Contains(uri, "$"):
			file = srv.resolveFile(uri)
		}
		switch {
		case strings.Contains(file, "/usr/share/nginx/") || strings.HasPrefix(file, "/var/www/html/50x."):
			continue
		case !strings.HasPrefix(file, "/"):
			srv.notes.addTodo(d, "add the file of this page to error_pages in the app file")
			continue
		}
		if s.last("proxy_intercept_errors").arg(0) == "on" {
			srv.notes.addTodo(d, "the app's own error responses are sent unchanged; make the app show this page")
		}
		for _, word := range d.args[:len(d.args)-1] {
			// 497 is internal to NGINX
			if n, err := strconv.Atoi(word); err == nil &&
				n >= 400 &&
				n < 600 &&
				n != 497 {
				pages[word] = file
			}
		}
	}
	return pages
}

// resolveFile returns the file that the server maps uri to, or "" if there is no root or alias.
func (srv *nginxServer) resolveFile(uri string) string {
	s := srv.scope
	root := s.root
	for _, d := range srv.block {
		if d.name != "location" || (d.lastArg() != uri && strings.TrimPrefix(d.lastArg(), "=") != uri) {
			continue
		}
		inner := s.enterBlock(d.block)
		root = inner.root
		for _, c := range d.block {
			if c.name == "alias" {
				return s.expandVars(c.arg(0))
			}
		}
	}
	if root == "" {
		return ""
	}
	return root + uri
}

func isRefusalStatus(code string) bool {
	return slices.Contains([]string{"401", "403", "404", "410", "444"}, code)
}

var (
	ownOriginRE = regexp.MustCompile(`^(https?|\$scheme|\$http_x_forwarded_proto)://\$(host|http_host|server_name)(:\d+)?`)
	matchAllRE  = regexp.MustCompile(`^(\^?((\(\.\*\)|/\(\.\*\)|/\?\(\.\*\)|\.\*|/\.\*)\$?|/)?|\$)$`) // not ^/$, the root alone
)

// addRedirect redirects one path, or its whole subtree, to a target with variables. It returns false if an app file cannot express that.
func (srv *nginxServer) addRedirect(d directive, from string, subtree bool, to, code string) bool {
	if code == "" {
		code = "302"
	}
	to = strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(to, "$is_args$args"), "?$args"), "?$query_string")
	to = ownOriginRE.ReplaceAllString(strings.TrimSuffix(to, "?"), "")
	for _, variable := range []string{"$request_uri", "$uri", "$document_uri", "$1"} {
		base, ok := strings.CutSuffix(to, variable)
		if !ok {
			continue
		}
		if variable == "$1" { // the captured rest of the path
			to = strings.TrimSuffix(base, "/") + "/*"
			break
		}
		if to = strings.TrimSuffix(base, "/") + strings.TrimSuffix(from, "/"); subtree {
			to += "/*"
		}
		break
	}
	if to = srv.expandConstants(to); to == "" {
		to = "/"
	}
	if strings.Contains(to, "$") || strings.ContainsAny(from, "()[]\\+?") {
		return false
	}
	if subtree {
		from = strings.TrimSuffix(from, "/") + "/*"
	}
	srv.redirects = append(srv.redirects, redirect{from: from, to: to, code: code, source: d})
	return true
}

// readRewrite translates a rewrite in the location at path. It reports whether the rewrite strips that prefix from requests.
func (srv *nginxServer) readRewrite(d directive, path string) (strips bool) {
	pattern, to, flag := d.arg(0), d.arg(1), d.arg(2)
	isRedirect := flag == "permanent" || flag == "redirect" || strings.Contains(to, "://")
	code := map[string]string{"permanent": "301"}[flag]
	paths, names, exact := translateRegexp(pattern)
	switch {
	case isRedirect && matchAllRE.MatchString(pattern):
		if !srv.readSiteRedirect(d, strings.Replace(to, "$1", "$request_uri", 1), code) && !srv.addRedirect(d, "/", true, to, code) {
			srv.notes.addTodo(d, whyHandleInApp, "all paths")
		}
	case isRedirect &&
		len(names) == 0 &&
		(exact || (strings.Contains(to, "$1") && strings.Contains(pattern, "/(.+)"))):
		for _, p := range paths {
			from, exactPath := strings.CutPrefix(p, "=")
			if !srv.addRedirect(d, strings.TrimSuffix(from, "*"), !exactPath, to, code) {
				srv.notes.addTodo(d, whyHandleInApp, strings.Trim(p, "=*"))
			} else if !exactPath {
				srv.notes.addInfo(d, "%s itself is redirected too", strings.TrimSuffix(p, "*"))
			}
		}
	case isRedirect:
		srv.notes.addTodo(d, "regular expressions are not supported; add these paths to redirects in the app file, or redirect in the app")
	case path != "/" && (to == "/$1" || to == "$1") &&
		slices.ContainsFunc(paths, func(p string) bool { return strings.TrimSuffix(p, "*") == path }),
		path != "/" &&
			(to == "/$1" || to == "$1") &&
			slices.Contains(names, path[1:]+"*"): // pattern without ^
		srv.notes.addInfo(d, "a request for exactly %s reaches the app as /", path)
		return true
	case hasDirective(srv.block, "proxy_pass"):
		srv.noteUntranslated(d)
	case matchAllRE.MatchString(pattern) && strings.HasSuffix(to, ".html"): // single-page app
	case strings.Contains(to, ".php"): // handled by the PHP scripts
	default:
		srv.noteUntranslated(d)
	}
	return false
}
