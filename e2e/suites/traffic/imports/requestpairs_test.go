package imports

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	locationLine       = regexp.MustCompile(`location\s+(?:(=|\^~|~\*?)\s*)?([^\s{]+)`)
	extraPathsLine     = regexp.MustCompile(`(?m)^# also: (.*)`)
	requestHeaderLine  = regexp.MustCompile(`(?m)^\s*proxy_set_header\s+(\S+)`)
	responseHeaderLine = regexp.MustCompile(`(?m)^\s*(?:add_header|more_set_headers|proxy_hide_header)\s+"?([A-Za-z-]+)`)
)

const unknownHost = "unknown.example.org"

// requests returns the requests to compare: the configuration's paths in various spellings, from all client addresses and with all methods.
func (c *configuration) requests() (all []request) {
	paths := []string{"/", "/index.html", "/about", "/nothing/here", "/.env", "/.git/config", "/x/.env", "/assets/app.css?v=1", "/media/a.txt", "/.well-known/security.txt", "/wp-login.php", "/dump.sql", "//"}
	for _, m := range extraPathsLine.FindAllStringSubmatch(c.text, -1) {
		paths = append(paths, strings.Fields(m[1])...)
	}
	var named []string
	for _, m := range locationLine.FindAllStringSubmatch(c.text, -1) {
		if p := strings.TrimRight(m[2], "/"); !strings.HasPrefix(m[1], "~") &&
			strings.HasPrefix(p, "/") &&
			!strings.HasSuffix(p, "0x.html") &&
			!slices.Contains(named, p) &&
			p != "/.well-known/acme-challenge" {
			named = append(named, p)
		}
	}
	for _, p := range named {
		paths = append(paths, p, p+"/", p+"/x?a=1&b=%20", p+"-more", p+".php", "/"+fmt.Sprintf("%%%x", p[1])+p[2:], "/x/.."+p+"/x", "//"+p[1:], p+"/../", p+"/%2e%2e/x", strings.ToUpper(p[:2])+p[2:], p+"%2fx", p+"/a%20b")
	}
	hosts := append(slices.Clone(c.hosts), unknownHost)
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
			for k, from := range clientIPs {
				for _, u := range users {
					for j, p := range paths {
						// all paths from two clients, some from all
						if ((k == 0 || k == 3) && i == 0) ||
							j < 4 ||
							(j >= 13 && i == 0 && strings.Contains(c.text, "allow")) {
							all = append(all, request{"GET", h, p, from, s, u})
						}
					}
				}
			}
			if i > 0 {
				continue
			}
			for _, m := range []string{"HEAD", "POST", "PUT", "DELETE", "OPTIONS"} {
				for _, p := range append([]string{"/", "/nothing/here"}, named...) {
					all = append(all, request{m, h, p + "/x", clientIPs[3], s, users[len(users)-1]})
				}
			}
		}
	}
	return all
}

// forged is the value that clients send in a header that only the proxy should set.
const forged = "root"

// redirectTarget resolves a Location header to an absolute URL without a query.
func (r request) redirectTarget(location string) string {
	if strings.HasPrefix(location, "/") {
		location = map[bool]string{false: "http://", true: "https://"}[r.secure] + r.host + location
	}
	to, err := url.Parse(location)
	if err != nil {
		return location
	}
	return to.Scheme + "://" + to.Host + canonicalPath(to.Path) // a target without a query keeps that of the request
}

// difference names the first aspect in which two responses differ, or returns "".
func (c *configuration) difference(r request, want, got response) string {
	switch {
	case want.class != got.class:
		return "status"
	case want.class == 3 && r.redirectTarget(want.location) != r.redirectTarget(got.location):
		return "location"
	case r.method == "HEAD" || want.class == 4:
		return ""
	case want.servedBy != got.servedBy:
		return "program"
	// NGINX leaves "//" after stripping a prefix without a slash
	case strings.ReplaceAll(want.path, "//", "/") != strings.ReplaceAll(got.path, "//", "/"):
		return "path"
	}
	for _, m := range requestHeaderLine.FindAllStringSubmatch(c.text, -1) {
		name := strings.ToLower(m[1])
		isSet := want.requestHeaders[name] != "" || got.requestHeaders[name] == forged // in this location
		// by default NGINX sends the upstream's address as Host
		ignored := name == "connection" ||
			name == "upgrade" ||
			(name == "host" && got.requestHeaders[name] == r.host)
		if want.servedBy != "" &&
			isSet &&
			!ignored &&
			want.requestHeaders[name] != got.requestHeaders[name] {
			return "field " + m[1]
		}
	}
	for _, m := range responseHeaderLine.FindAllStringSubmatch(c.text, -1) {
		if had := strings.Join(want.header.Values(m[1]), ", "); had != "" && had != strings.Join(got.header.Values(m[1]), ", ") {
			return "field " + m[1]
		}
	}
	return ""
}
