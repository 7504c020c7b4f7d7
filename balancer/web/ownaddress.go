package web

import (
	"bytes"
	"cmp"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"meshnode/balancer/web/http1"
)

// replaceOwnAddress makes a redirect to the worker's own address lead to the site. Only the worker's server knows that address.
func (x *exchange) replaceOwnAddress(resp *http1.Response, port int) {
	for i, f := range resp.Headers {
		start := 0
		if http1.Is(f.Name, "refresh") { // such as "0;url=http://localhost:3000/"
			start = bytes.IndexByte(f.Value, '=') + 1
		} else if !http1.Is(f.Name, "location") {
			continue
		}
		path, isOwn := cutOwnAddress(string(f.Value[start:]), port)
		if !isOwn {
			continue
		}
		site := x.findSiteAddress()
		if site == "" &&
			len(path) > 1 &&
			(path[1] == '/' || path[1] == '\\') {
			site = "/." // or a browser would take the path for a host
		}
		resp.Headers[i].Value = slices.Concat(f.Value[:start], []byte(site+path))
	}
}

// cutOwnAddress returns what follows the host in a URL that names this machine and the port.
func cutOwnAddress(target string, port int) (path string, isOwn bool) {
	scheme, rest, _ := strings.Cut(target, "://")
	defaultPort := map[string]string{"http": "80", "https": "443"}[strings.ToLower(scheme)]
	end := strings.IndexAny(rest+"/", "/?#")
	authority := url.URL{Host: rest[:end]}
	if defaultPort == "" || cmp.Or(authority.Port(), defaultPort) != strconv.Itoa(port) {
		return "", false
	}
	host := authority.Hostname()
	addr, _ := netip.ParseAddr(host)
	machine, _ := os.Hostname() // Next.js names itself by HOSTNAME
	isOwn = addr.IsLoopback() ||
		addr.IsUnspecified() ||
		strings.EqualFold(host, "localhost") ||
		(host == machine && authority.Port() != "")
	return "/" + strings.TrimPrefix(rest[end:], "/"), isOwn
}

// findSiteAddress returns the scheme and host that the visitor has asked for. It returns "" after a large upload, whose headers are
// gone; a relative URL leads to the same place.
func (x *exchange) findSiteAddress() string {
	find := func(name string) string {
		_, rest, _ := bytes.Cut(x.rawReq[:min(x.bodyStart, len(x.rawReq))], []byte("\r\n"+name+": "))
		value, _, _ := bytes.Cut(rest, []byte("\r\n"))
		return string(value)
	}
	scheme, host := find(headerProto), find(headerHost)
	if scheme == "" || host == "" {
		return ""
	}
	return scheme + "://" + host
}
