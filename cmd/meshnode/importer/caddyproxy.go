package importer

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

// proxy reads a reverse_proxy.
func (v *caddySite) proxy(d directive, w where) {
	w, targets := v.matched(d, w)
	settings, r := service{}, rules{maxBody: -1}
	for _, c := range d.block {
		if c.name == "to" {
			targets = append(slices.Clone(targets), c.args...)
			continue
		}
		v.setting(c, &settings, &r)
	}
	var addrs []string
	for _, word := range targets {
		addrs = append(addrs, v.upstream(d, word)...)
	}
	if len(addrs) == 0 {
		if len(targets) == 0 {
			v.notes.add(d, "it names no program")
		}
		return
	}
	v.elsewhere(d, addrs)
	to := v.program(containerName(addrs[0]), addrs)
	if settings.sticky != "" {
		to.sticky = settings.sticky
	}
	if settings.health != "" {
		to.health = settings.health
	}
	v.add(d, w, to, r)
}

// upstream are the addresses that one word means; none where no program of the cluster can be there.
func (v *caddySite) upstream(d directive, word string) []string {
	if why := unset(word); why != "" {
		v.notes.add(d, "%s", why)
		return nil
	}
	if socket, ok := strings.CutPrefix(strings.Replace(word, "unix:", "unix/", 1), "unix/"); ok { // the latter is that of Caddy 2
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
	for _, one := range ranged(rest) {
		addr, ok := address(one)
		if !ok {
			v.notes.add(d, "%s is no address of a program", shown(word))
			return nil
		}
		out = append(out, addr)
	}
	if scheme == "https" && strings.Contains(hostOf(out[0]), ".") {
		v.notes.add(d, whyForeign)
		return nil
	}
	if scheme == "h2c" {
		v.notes.add(d, whyGRPC)
	}
	if scheme == "https" {
		v.notes.add(d, whyPlain)
	}
	return out
}

// ranged are the addresses of a range of ports, as in :3000-3003.
func ranged(word string) []string {
	at := strings.LastIndexByte(word, ':') + 1
	first, last, ok := strings.Cut(word[at:], "-")
	a, err := strconv.Atoi(first)
	b, wrong := strconv.Atoi(last)
	if !ok || at == 0 || err != nil || wrong != nil || b < a || b-a >= spec.MaxWorkers {
		return []string{word}
	}
	var out []string
	for port := a; port <= b; port++ {
		out = append(out, word[:at]+strconv.Itoa(port))
	}
	return out
}

// setting reads what stands in the block of a reverse_proxy.
func (v *caddySite) setting(d directive, to *service, r *rules) {
	switch d.name {
	case "lb_policy":
		switch d.arg(0) {
		case "ip_hash", "client_ip_hash":
			to.sticky = spec.StickyAddress
		case "cookie":
			to.sticky = spec.StickyCookie
		case "header", "query", "uri_hash", "first":
			v.notes.add(d, whyBusy)
		}
	case "health_uri":
		if strings.HasPrefix(d.arg(0), "/") {
			to.health = d.arg(0)
		}
	case "without":
		r.strip = true
	case "header_up", "header_upstream":
		v.requestField(d, &r.asked, d.args)
	case "header_down":
		v.header(d, &r.answers, d.args)
	case "transport":
		v.transport(d, r)
	case "request_buffers", "buffer_requests":
		v.notes.know(d, knowStreamed)
	case "unhealthy_request_count", "max_conns":
		v.notes.add(d, whyMaxConnections)
	case "trusted_proxies":
		r.whole = append(r.whole, entry{key: "trusted_proxies", value: list(networks(d.args))})
	case "dynamic", "handle_response", "replace_status", "copy_response", "rewrite", "method":
		v.notes.add(d, "requests and responses go through as they are; do it in the app")
	default:
		if !listed(harmlessOfProxy, d.name) && !strings.HasPrefix(d.name, "health_") && !strings.HasPrefix(d.name, "@") {
			v.notes.add(d, whyUnknown)
		}
	}
}

// certificate reads who has the certificate.
func (v *caddySite) certificate(d directive) {
	switch {
	case d.arg(0) == "internal":
		v.tls = spec.TLSManual
		v.notes.add(d, "there is no authority of its own: import a certificate that your clients trust (see: meshnode cert), or take out tls: manual if the names are public")
	case len(d.args) > 1:
		v.tls = spec.TLSManual
		v.notes.add(d, whyCert, typed(d.arg(0)), typed(d.arg(1)))
	case len(d.args) == 1:
		v.notes.know(d, "the cluster has one account for all certificates")
	}
	for _, c := range d.block {
		switch c.name {
		case "protocols":
			if c.arg(0) == "tls1.3" {
				v.notes.open(c, whyTLS12)
			}
		case "ciphers", "curves", "alpn":
			v.notes.know(c, knowCiphers)
		case "client_auth":
			v.clients(c)
		default:
			v.notes.add(c, "certificates are the cluster's; for names that the Internet does not see, import one (see: meshnode cert) and write tls: manual")
		}
	}
}
