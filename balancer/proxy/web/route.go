package web

import (
	"bytes"
	"errors"
	"net/netip"
	"strconv"

	"meshnode/balancer/proxy/web/http1"
)

// routing is what is to be done with a request: it is a site's, or has a reply of our own.
type routing struct {
	site    *Site
	reply   *reply
	file    Presence // of the site's files has it
	doubt   bool     // its password is to be checked
	path    []byte   // in the form that decides
	port    int      // of the worker; 0 = the usual one
	sources sources
	origin
}

// sources limits what may answer a request.
type sources struct {
	fileOnly *http1.Refusal // the answer unless a file has one, as that of a guard; nil = workers may answer
	noFiles  bool           // the file for this path has guards that the request has not passed
	recheck  bool           // the files may answer, and are asked once more if the request has to wait for a worker
}

// route finds out whose a request is.
func (c *client) route(r *http1.Request) (m routing, why *http1.Refusal) {
	m.origin = origin{client: c.arrival.Client, secure: c.arrival.Secure, host: r.Host, target: r.Target, http2: c.isStream()}
	if why = c.findSite(r, &m); why != nil || m.reply != nil {
		return m, why
	}
	if c.arrival.Peer == "" { // a peer has applied the locations to the requests that it forwards
		if m.site.divided() {
			c.locate(r, &m)
		}
		if why = c.admitted(r, &m); why != nil || m.reply != nil {
			return m, why
		}
	}
	switch {
	case m.site.Stopped:
		return m, c.s.absent(m.site, "this site is stopped")
	case m.site.MaxBody > 0 && r.Body == http1.Length && r.Size > m.site.MaxBody && c.arrival.Peer == "": // a part of the site may take more, and the peer has looked
		return m, tooLarge()
	}
	if rules := c.rules(m.site); rules != nil && rules.Strip != "" {
		strip(r, m.path, rules.Strip)
	}
	m.sources.recheck = m.site.Files != nil && m.port == 0 && readsFile(r) && !m.sources.noFiles
	if idle := m.site.inner.filesIdle; m.sources.recheck && (idle == nil || !idle.Load()) {
		m.file = m.site.Files.Look(r.Path)
	}
	return m, nil
}

// findSite sets the site of a request, or the reply to a challenge of a certificate authority.
func (c *client) findSite(r *http1.Request, m *routing) *http1.Refusal {
	t := c.s.e.table.Load()
	if c.arrival.Peer != "" {
		m.client, _ = netip.ParseAddrPort(string(field(&r.Head, fieldClient)))
		m.site = t.App(string(field(&r.Head, fieldSite)))
		if port := field(&r.Head, fieldWorker); port != nil { // an error would cost an allocation
			m.port, _ = strconv.Atoi(string(port))
		}
		m.sources.noFiles = m.site != nil && m.site.Files != nil && field(&r.Head, fieldNoFiles) != nil
		if !m.client.IsValid() {
			return noWorkerHere()
		}
		if m.site == nil {
			// This server has just started, or its configuration lags. It declines as if it had no worker, so the peer tries again.
			m.site, m.sources.fileOnly = new(Site), noWorkerHere()
		}
		return nil
	}
	m.path = http1.Plain(r.Path, c.s.scratch.path[:0])
	if c.arrival.App != "" {
		m.site = t.App(c.arrival.App)
	} else {
		if ask := c.s.e.o.Challenge; ask != nil && !c.arrival.Secure && isChallenge(r.Path) {
			if text, ok := ask(string(plain(make([]byte, 0, 256), r.Host)), string(r.Path)); ok {
				m.reply = &reply{status: 200, text: text}
				return nil
			}
		}
		var known bool
		if m.site, known = t.Find(r.Host, m.path); m.site == nil && !known {
			return c.unknownHost(r.Host)
		}
	}
	if m.site == nil {
		return &http1.Refusal{Status: 404, Why: textUnknownPath}
	}
	return nil
}

// isChallenge reports whether a path, as it came, is that of an ACME challenge. Its token is base64url (RFC 8555, 8.3).
func isChallenge(path []byte) bool {
	token, ok := bytes.CutPrefix(path, []byte("/.well-known/acme-challenge/"))
	return ok && len(token) > 0 && !bytes.ContainsFunc(token, func(c rune) bool {
		return !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_')
	})
}

// admitted looks whether a client's request gets as far as to a worker.
func (c *client) admitted(r *http1.Request, m *routing) (why *http1.Refusal) {
	m.told(r, m.site.Trusted)
	if m.via = c.via(r); m.id == nil {
		m.id = c.s.newID()
	}
	if r.HTTPS && !m.secure { // RFC 9110, 7.4
		return &http1.Refusal{Status: 421, Why: "an https:// target needs a connection with TLS"}
	}
	if why = c.refused(r, m); why != nil || m.reply != nil {
		return why
	}
	rules := m.site.Rules
	if rules != nil {
		if m.reply = c.redirected(r, m); m.reply != nil {
			return nil
		}
	}
	if m.site.Secure && !m.secure && c.arrival.App == "" {
		if m.reply = c.s.elsewhere(r); m.reply != nil {
			return nil
		}
	}
	if rules != nil {
		c.guarded(r, m)
	}
	if m.reply == nil && string(r.Method) == "OPTIONS" && !countForward(r) {
		m.reply = &reply{status: 200}
	}
	return nil
}

// countForward lowers the Max-Forwards of a request; false means that it must go no further (RFC 9110, 7.6.2).
func countForward(r *http1.Request) bool {
	for i, f := range r.Fields {
		if !http1.Is(f.Name, "max-forwards") {
			continue
		}
		switch n, err := strconv.ParseUint(string(f.Value), 10, 32); {
		case errors.Is(err, strconv.ErrSyntax):
		case n == 0:
			return false
		default: // a number that is too large is read as the largest one
			r.Fields[i].Value = strconv.AppendUint(nil, n-1, 10)
		}
	}
	return true
}

// elsewhere sends a client to the same place over TLS, nil while there is no certificate for it.
func (s *shard) elsewhere(r *http1.Request) *reply {
	host := s.secureHost(r)
	if host == "" {
		return nil
	}
	status := 308
	if m := string(r.Method); m == "GET" || m == "HEAD" { // which old clients understand
		status = 301
	}
	return &reply{status: status, location: host + string(r.Target)}
}

// secureHost is where the host of a request is served over TLS, as a URL without a path; "" while there is no certificate for it.
func (s *shard) secureHost(r *http1.Request) string {
	var b [256]byte
	host, port := string(plain(b[:0], r.Host)), 0
	if s.e.o.Secure != nil {
		port = s.e.o.Secure(host)
	}
	switch port {
	case 0:
		return ""
	case 443:
		return "https://" + host
	}
	return "https://" + host + ":" + strconv.Itoa(port)
}

// unknownHost refuses a host that no site has. Browsers reuse an HTTP/2 connection for all names of its certificate.
// After a 421 they open a new connection, which a router in front may lead to the right server (RFC 9113, 9.1.1).
func (c *client) unknownHost(host []byte) *http1.Refusal {
	why := &http1.Refusal{Status: 404, Why: "no site of this name is served here"}
	if name := c.arrival.Name; c.isStream() && name != "" && name != string(plain(make([]byte, 0, 256), host)) {
		why.Status = 421
	}
	return why
}
