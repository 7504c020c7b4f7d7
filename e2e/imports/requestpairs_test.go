package imports

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	locationLine = regexp.MustCompile(`location\s+(?:(=|\^~|~\*?)\s*)?([^\s{]+)`)
	tryLine      = regexp.MustCompile(`(?m)^# also: (.*)`)
	sentLine     = regexp.MustCompile(`(?m)^\s*proxy_set_header\s+(\S+)`)
	givenLine    = regexp.MustCompile(`(?m)^\s*(?:add_header|more_set_headers|proxy_hide_header)\s+"?([A-Za-z-]+)`)
)

// stranger is a name that no configuration has.
const stranger = "unknown.example.org"

// requests go to both sides: the paths that the configuration names, as they are and in other forms, from all places, with all methods.
func (c *configuration) requests() (all []visit) {
	paths := []string{"/", "/index.html", "/about", "/nothing/here", "/.env", "/.git/config", "/x/.env", "/assets/app.css?v=1", "/media/a.txt", "/.well-known/security.txt", "/wp-login.php", "/dump.sql", "//"}
	for _, m := range tryLine.FindAllStringSubmatch(c.text, -1) {
		paths = append(paths, strings.Fields(m[1])...)
	}
	var named []string
	for _, m := range locationLine.FindAllStringSubmatch(c.text, -1) {
		if p := strings.TrimRight(m[2], "/"); !strings.HasPrefix(m[1], "~") && strings.HasPrefix(p, "/") && !strings.HasSuffix(p, "0x.html") && !slices.Contains(named, p) && p != "/.well-known/acme-challenge" {
			named = append(named, p)
		}
	}
	for _, p := range named {
		paths = append(paths, p, p+"/", p+"/x?a=1&b=%20", p+"-more", p+".php", "/"+fmt.Sprintf("%%%x", p[1])+p[2:], "/x/.."+p+"/x", "//"+p[1:], p+"/../", p+"/%2e%2e/x", strings.ToUpper(p[:2])+p[2:], p+"%2fx", p+"/a%20b")
	}
	hosts := append(slices.Clone(c.hosts), stranger)
	secure := []bool{false}
	if c.cert != "" {
		secure = []bool{false, true}
	}
	users := []bool{false}
	if strings.Contains(c.text, "auth_basic") {
		users = []bool{false, true}
	}
	for _, s := range secure {
		for i, h := range hosts {
			for k, from := range visitors {
				for _, u := range users {
					for j, p := range paths {
						if (k == 0 || k == 3) && i == 0 || j < 4 || j >= 13 && i == 0 && strings.Contains(c.text, "allow") { // all from two places, and some from all
							all = append(all, visit{"GET", h, p, from, s, u})
						}
					}
				}
			}
			if i > 0 {
				continue
			}
			for _, m := range []string{"HEAD", "POST", "PUT", "DELETE", "OPTIONS"} {
				for _, p := range append([]string{"/", "/nothing/here"}, named...) {
					all = append(all, visit{m, h, p + "/x", visitors[3], s, users[len(users)-1]})
				}
			}
		}
	}
	return all
}

// forged is what clients say of themselves in a field that a proxy should set.
const forged = "root"

// at is the place that an answer leads to.
func (r visit) at(location string) string {
	if strings.HasPrefix(location, "/") {
		location = map[bool]string{false: "http://", true: "https://"}[r.secure] + r.host + location
	}
	to, err := url.Parse(location)
	if err != nil {
		return location
	}
	return to.Scheme + "://" + to.Host + plainPath(to.Path) // a target without a query keeps that of the request
}

// difference says what is not the same in two answers; empty for nothing.
func (c *configuration) difference(r visit, was, is answer) string {
	switch {
	case was.class != is.class:
		return "status"
	case was.class == 3 && r.at(was.location) != r.at(is.location):
		return "location"
	case r.method == "HEAD" || was.class == 4:
		return ""
	case was.by != is.by:
		return "program"
	case strings.ReplaceAll(was.path, "//", "/") != strings.ReplaceAll(is.path, "//", "/"): // NGINX leaves two where a prefix without a slash is taken off
		return "path"
	}
	for _, m := range sentLine.FindAllStringSubmatch(c.text, -1) {
		name := strings.ToLower(m[1])
		said := was.got[name] != "" || is.got[name] == forged                                        // in this location
		own := name == "connection" || name == "upgrade" || name == "host" && is.got[name] == r.host // without a word NGINX tells the program its own address
		if was.by != "" && said && !own && was.got[name] != is.got[name] {
			return "field " + m[1]
		}
	}
	for _, m := range givenLine.FindAllStringSubmatch(c.text, -1) {
		if had := strings.Join(was.fields.Values(m[1]), ", "); had != "" && had != strings.Join(is.fields.Values(m[1]), ", ") {
			return "field " + m[1]
		}
	}
	return ""
}
