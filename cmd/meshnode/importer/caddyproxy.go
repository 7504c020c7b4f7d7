package importer

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

func (s *caddySite) readReverseProxy(d directive, sel selector) {
	sel, targets := s.readMatcher(d, sel)
	settings, r := backend{}, rules{maxBody: -1} // -1 = unset
	for _, c := range d.block {
		if c.name == "to" {
			targets = append(slices.Clone(targets), c.args...)
			continue
		}
		s.readProxyOption(c, &settings, &r)
	}
	var addrs []string
	for _, word := range targets {
		addrs = append(addrs, s.parseUpstream(d, word)...)
	}
	if len(addrs) == 0 {
		if len(targets) == 0 {
			s.notes.addTodo(d, "no upstream address is given")
		}
		return
	}
	s.noteRemoteHosts(d, addrs)
	to := s.getOrAddProgram(containerName(addrs[0]), addrs)
	if settings.sticky != "" {
		to.sticky = settings.sticky
	}
	if settings.healthPath != "" {
		to.healthPath = settings.healthPath
	}
	s.addRoutes(d, sel, to, r)
}

// parseUpstream returns the addresses of a reverse_proxy target, or adds a note and returns nil if it is invalid or an external site.
func (s *caddySite) parseUpstream(d directive, word string) []string {
	if why := unsetVariableNote(word); why != "" {
		s.notes.addTodo(d, "%s", why)
		return nil
	}
	if socket, ok := strings.CutPrefix(strings.Replace(word, "unix:", "unix/", 1), "unix/"); ok { // unix/ is the Caddy 2 form
		return []string{"unix:" + path.Clean(socket)}
	}
	scheme, rest, ok := strings.Cut(word, "://")
	if !ok {
		scheme, rest = "http", word
	}
	rest = strings.TrimSuffix(rest, "/")
	if scheme == "https" && !strings.Contains(rest, ":") {
		rest += ":443"
	}
	var out []string
	for _, hostPort := range expandPortRange(rest) {
		addr, ok := normalizeAddr(hostPort)
		if !ok {
			s.notes.addTodo(d, "%s is not a valid upstream address", excerptOf(word))
			return nil
		}
		out = append(out, addr)
	}
	if scheme == "https" && strings.Contains(hostOf(out[0]), ".") {
		s.notes.addTodo(d, whyExternalSite)
		return nil
	}
	if scheme == "h2c" {
		s.notes.addTodo(d, whyGRPC)
	}
	if scheme == "https" {
		s.notes.addTodo(d, whyPlainHTTP)
	}
	return out
}

// expandPortRange returns one address for each port of a range like :3000-3003. Any other word is returned unchanged.
func expandPortRange(word string) []string {
	portStart := strings.LastIndexByte(word, ':') + 1
	first, last, ok := strings.Cut(word[portStart:], "-")
	low, err := strconv.Atoi(first)
	high, highErr := strconv.Atoi(last)
	if !ok ||
		portStart == 0 ||
		err != nil ||
		highErr != nil ||
		high < low ||
		high-low >= spec.MaxWorkers {
		return []string{word}
	}
	var out []string
	for port := low; port <= high; port++ {
		out = append(out, word[:portStart]+strconv.Itoa(port))
	}
	return out
}

func (s *caddySite) readProxyOption(d directive, to *backend, r *rules) {
	switch d.name {
	case "lb_policy":
		switch d.arg(0) {
		case "ip_hash", "client_ip_hash":
			to.sticky = spec.StickyAddress
		case "cookie":
			to.sticky = spec.StickyCookie
		case "header", "query", "uri_hash", "first":
			s.notes.addTodo(d, whyBalancing)
		}
	case "health_uri":
		if strings.HasPrefix(d.arg(0), "/") {
			to.healthPath = d.arg(0)
		}
	case "without": // Caddy 1: remove the path prefix
		r.strip = true
	case "header_up", "header_upstream":
		s.readRequestHeader(d, &r.reqHeaders, d.args)
	case "header_down":
		s.readHeaderChange(d, &r.respHeaders, d.args)
	case "transport":
		s.readTransport(d, r)
	case "request_buffers", "buffer_requests":
		s.notes.addInfo(d, infoStreamed)
	case "unhealthy_request_count", "max_conns":
		s.notes.addTodo(d, whyMaxConnections)
	case "trusted_proxies":
		r.appWide = append(r.appWide, entry{key: "trusted_proxies", value: formatList(parseNetworks(d.args))})
	case "dynamic", "handle_response", "replace_status", "copy_response", "rewrite", "method":
		s.notes.addTodo(d, "requests and responses are proxied unchanged; do this in the app")
	default:
		if !hasWord(harmlessProxyOpts, d.name) && !strings.HasPrefix(d.name, "health_") && !strings.HasPrefix(d.name, "@") {
			s.notes.addTodo(d, whyUnknown)
		}
	}
}

func (s *caddySite) readTLS(d directive) {
	switch {
	case d.arg(0) == "internal":
		s.tls = spec.TLSManual
		s.notes.addTodo(d, "there is no internal CA for sites; import a certificate that your clients trust (see: meshnode cert), "+
			"or remove tls: manual if the host names are public")
	case len(d.args) > 1:
		s.tls = spec.TLSManual
		s.notes.addTodo(d, whyCert, quoteShellArg(d.arg(0)), quoteShellArg(d.arg(1)))
	case len(d.args) == 1:
		s.notes.addInfo(d, "the cluster uses one ACME account for all certificates")
	}
	for _, c := range d.block {
		switch c.name {
		case "protocols":
			if c.arg(0) == "tls1.3" {
				s.notes.addUnenforced(c, whyTLS12)
			}
		case "ciphers", "curves", "alpn":
			s.notes.addInfo(c, infoCiphers)
		case "client_auth":
			s.readClientAuth(c)
		default:
			s.notes.addTodo(c, "the cluster manages certificates itself; for private host names, import your own (see: "+
				"meshnode cert) and set tls: manual")
		}
	}
}
