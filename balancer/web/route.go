package web

import (
	"bytes"
	"errors"
	"net/netip"
	"strconv"
	"time"

	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// routeResult is the outcome of routing a request: a site to serve it, or a reply from the proxy itself.
type routeResult struct {
	site      *Site
	reply     *localReply
	file      Presence // whether a static file matches
	needsAuth bool     // the password has yet to be verified
	path      []byte   // normalized
	port      int      // worker port; 0 for the main port
	sources   sources
	// isUnchecked is set if the successor gets the request as the client has sent it.
	isUnchecked bool
	storeLookup
	origin
}

// storeLookup is what memory has for a request.
type storeLookup struct {
	usesStore bool
	stored    *cache.Entry
	isDue     bool   // the stored hashed file is to be loaded again
	hashedKey []byte // nil unless the response could be kept as a hashed file; valid until the next request is read
}

// sources controls whether static files, workers or both may serve a request.
type sources struct {
	fileOnly  *http1.StatusError // if set, sent instead of using a worker when no file matches
	noFiles   bool               // skip static files: the matching one has stricter access rules
	tryFiles  bool               // files are eligible, and are checked again if the request queues
	sparesCPU bool               // a file is sent uncompressed
	mayBeKept bool               // the path may name a file of another release
	consent   *consent           // for such a file
}

func (c *client) routeRequest(r *http1.Request) (rt routeResult, refusal *http1.StatusError) {
	if c.isPredecessor() {
		if refusal = c.adoptVisitor(r); refusal != nil {
			return rt, refusal
		}
	}
	rt.origin = origin{client: c.conn.Client, secure: c.conn.Secure, host: r.Host, target: r.Target, http2: c.speaksHTTP2()}
	if site := c.conn.ownSite; site != nil {
		rt.site, rt.sources.noFiles = site, site.Files == nil // also at a peer
		if site.Files != nil {
			rt.file = site.Files.Lookup(r.Path)
		}
		return rt, nil
	}
	if c.shard.engine.isHandedOver() {
		c.routeToSuccessor(r, &rt)
		return rt, nil
	}
	if refusal = c.findSite(r, &rt); refusal != nil || rt.reply != nil {
		return rt, refusal
	}
	if c.conn.Peer == "" { // a forwarding peer has already applied the per-path rules and body limits
		if rt.site.hasLocations() {
			c.resolveLocation(r, &rt)
		}
		if refusal = c.admitRequest(r, &rt); refusal != nil || rt.reply != nil {
			return rt, refusal
		}
	}
	switch {
	case rt.site.Stopped:
		return rt, c.shard.refuseUnavailable(rt.site, "this site is stopped")
	case rt.site.MaxBody > 0 &&
		r.Body == http1.FixedLength &&
		r.Size > rt.site.MaxBody &&
		c.conn.Peer == "":
		return rt, refuseTooLarge()
	}
	if rules := c.rulesFor(rt.site); rules != nil && rules.StripPrefix != "" {
		stripPrefix(r, rt.path, rules.StripPrefix)
	}
	if rt.port == 0 && canServeFile(r) {
		c.findFile(r, &rt)
	}
	return rt, nil
}

// findFile looks in the order of precedence: the site's folder, then the hashed files of all its releases.
func (c *client) findFile(r *http1.Request, rt *routeResult) {
	files, canary := rt.site.Files, rt.site.derived.canary
	rt.usesStore = c.conn.Peer == "" && (canary == nil || canary.Load() == nil) // a canary's visitors have their own files
	rt.sources.tryFiles = files != nil && !rt.sources.noFiles
	if empty := rt.site.derived.filesEmpty; rt.sources.tryFiles && (empty == nil || !empty.Load()) {
		if rt.usesStore {
			rt.stored = findStoredFile(files, r.Path)
		}
		if rt.file = Present; rt.stored == nil {
			rt.file = files.Lookup(r.Path)
		}
	}
	rt.sources.mayBeKept = rt.file == MaybeAsset
	isOfApp := rt.file == Absent || rt.sources.mayBeKept
	if isOfApp &&
		rt.usesStore &&
		rt.sources.fileOnly == nil &&
		!rt.sources.noFiles {
		c.findHashed(r, rt)
	}
}

// findSite sets rt.site from a peer's headers, the app that owns the port, or the host and path. For an ACME challenge it sets rt.reply.
func (c *client) findSite(r *http1.Request, rt *routeResult) *http1.StatusError {
	t := c.shard.engine.table.Load()
	if c.conn.Peer != "" {
		rt.readPeerHeaders(r)
		rt.site = t.App(string(getHeader(&r.Message, headerSite)))
		rt.sources.noFiles = rt.site != nil && rt.site.Files != nil && getHeader(&r.Message, headerNoFiles) != nil
		if !rt.client.IsValid() {
			return refuseNoneFree()
		}
		if rt.site == nil {
			// This server has just started, or its configuration lags. It declines as if it had no worker, so the peer tries again.
			rt.site, rt.sources.fileOnly = new(Site), refuseNoneFree()
		}
		return nil
	}
	rt.path = http1.NormalizePath(r.Path, c.shard.scratch.path[:0])
	if c.conn.App != "" {
		rt.site = t.App(c.conn.App)
	} else {
		if solve := c.shard.engine.opts.Challenge; solve != nil && !c.conn.Secure && isChallenge(r.Path) {
			if text, ok := solve(string(normalizeHost(make([]byte, 0, 256), r.Host)), string(r.Path)); ok {
				rt.reply = &localReply{status: 200, text: text}
				return nil
			}
		}
		var known bool
		if rt.site, known = t.Find(r.Host, rt.path); rt.site == nil && !known {
			return c.refuseUnknownHost(r.Host)
		}
	}
	if rt.site == nil {
		return &http1.StatusError{Status: 404, Reason: textUnknownPath}
	}
	return nil
}

func (rt *routeResult) readPeerHeaders(r *http1.Request) {
	rt.client, _ = netip.ParseAddrPort(string(getHeader(&r.Message, headerClient)))
	if port := getHeader(&r.Message, headerWorkerPort); port != nil { // Atoi would allocate an error for a missing header
		rt.port, _ = strconv.Atoi(string(port))
	}
}

// isChallenge reports whether a raw path is an ACME challenge with a base64url token (RFC 8555, 8.3).
func isChallenge(path []byte) bool {
	token, ok := bytes.CutPrefix(path, []byte("/.well-known/acme-challenge/"))
	return ok && len(token) > 0 && !bytes.ContainsFunc(token, func(c rune) bool {
		return !((c >= 'a' && c <= 'z') ||
			(c >= 'A' && c <= 'Z') ||
			(c >= '0' && c <= '9') ||
			c == '-' ||
			c == '_')
	})
}

const (
	textNoCertificate = "this site is waiting for its HTTPS certificate"
	certificateWait   = 10 * time.Second
)

// admitRequest applies limits, redirects and access checks. To stop the request, it returns a refusal or sets rt.reply.
func (c *client) admitRequest(r *http1.Request, rt *routeResult) (refusal *http1.StatusError) {
	rt.applyProxyHeaders(r, rt.site.Trusted)
	if rt.via = c.viaHeader(r); rt.id == nil {
		rt.id = c.shard.newRequestID()
	}
	if r.HTTPS && !rt.secure { // RFC 9110, 7.4
		return &http1.StatusError{Status: 421, Reason: "an https:// target needs a connection with TLS"}
	}
	if refusal = c.checkPolicy(r, rt); refusal != nil || rt.reply != nil {
		return refusal
	}
	rules := rt.site.Rules
	if rules != nil {
		if rt.reply = c.findRedirect(r, rt); rt.reply != nil {
			return nil
		}
	}
	if rt.site.Secure && !rt.secure && c.conn.App == "" {
		if rt.reply = c.shard.redirectToHTTPS(r); rt.reply != nil {
			if report := c.shard.engine.opts.OnRedirectLoop; report != nil && claimsHTTPS(r) {
				report(rt.site.App, c.conn.Client.Addr().Unmap())
			}
			return nil
		}
		if awaits := rt.site.AwaitsCertificate; awaits != nil && awaits(string(normalizeHost(make([]byte, 0, 256), r.Host))) &&
			!isChallenge(r.Target) {
			rt.reply = &localReply{status: 503, text: textNoCertificate, retryAfter: certificateWait}
			return nil
		}
	}
	if rules != nil {
		c.checkAccess(r, rt)
	}
	if rt.reply == nil && string(r.Method) == "OPTIONS" && !decrementMaxForwards(r) {
		rt.reply = &localReply{status: 200}
	}
	return nil
}

// decrementMaxForwards returns false if Max-Forwards is 0, so the request must not be forwarded (RFC 9110, 7.6.2).
func decrementMaxForwards(r *http1.Request) bool {
	for i, f := range r.Headers {
		if !http1.Is(f.Name, "max-forwards") {
			continue
		}
		switch n, err := strconv.ParseUint(string(f.Value), 10, 32); {
		case errors.Is(err, strconv.ErrSyntax):
		case n == 0:
			return false
		default: // on overflow, ParseUint returns the maximum
			r.Headers[i].Value = strconv.AppendUint(nil, n-1, 10)
		}
	}
	return true
}

// redirectToHTTPS returns nil if the host has no certificate yet.
func (s *shard) redirectToHTTPS(r *http1.Request) *localReply {
	host := s.httpsOrigin(r)
	if host == "" {
		return nil
	}
	status := 308
	if method := string(r.Method); method == "GET" || method == "HEAD" { // old clients do not understand 308
		status = 301
	}
	return &localReply{status: status, location: host + string(r.Target)}
}

// httpsOrigin returns "https://host[:port]" for the request, or "" if the host has no certificate yet.
func (s *shard) httpsOrigin(r *http1.Request) string {
	var b [256]byte
	host, port := string(normalizeHost(b[:0], r.Host)), 0
	if s.engine.opts.TLSPort != nil {
		port = s.engine.opts.TLSPort(host)
	}
	switch port {
	case 0:
		return ""
	case 443:
		return "https://" + host
	}
	return "https://" + host + ":" + strconv.Itoa(port)
}

// refuseUnknownHost returns 404, or 421 if a browser reused an HTTP/2 connection for another name on the certificate. After a 421 it opens
// a new connection, which a front router may send to the right server (RFC 9113, 9.1.1).
func (c *client) refuseUnknownHost(host []byte) *http1.StatusError {
	refusal := &http1.StatusError{Status: 404, Reason: "no site of this name is served here"}
	if name := c.conn.ServerName; c.speaksHTTP2() && name != "" && name != string(normalizeHost(make([]byte, 0, 256), host)) {
		refusal.Status = 421
	}
	return refusal
}
