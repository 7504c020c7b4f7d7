package web

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

// Policy holds a site's limits, hooks and proxy settings.
type Policy struct {
	Trusted []netip.Prefix // Trusted lists the proxies that may report the client's address and scheme.
	Limit   *RateLimit     // Limit is the per-client rate limit; nil means none.
	// AcquireConn, if set, counts a connection against the site's limit. It returns nil if the limit is reached.
	AcquireConn     func(client netip.Addr) (release func())
	Log             func(line []byte) // Log, if set, receives one JSON line per request. It must not block.
	Compress        bool              // Compress enables gzip for text responses.
	CompressesPages bool              // CompressesPages keeps the workers from doing so, which costs them more.
	ResponseTimeout time.Duration     // ResponseTimeout limits the wait for a worker's response headers; 0 means no limit.
	DownPage        func() []byte     // DownPage, if set, returns the 503 page while no worker is up, or nil. It must not block.
	Stopped         bool              // Stopped rejects requests with 503.
	ClientCAs       string            // ClientCAs, if set, holds the CAs (PEM) from which clients need a certificate.
	// OnResponse, if set, receives the status of each request sent to a worker, even if it failed to respond. It is called concurrently.
	OnResponse func(worker string, status int)
	// ReleaseOf, if set, returns a worker's release number during a rollout, and 0 otherwise, for the per-route statistics.
	ReleaseOf     func(target string) uint64
	Protocol      Protocol
	ProxyProtocol bool // ProxyProtocol is set if the workers expect a PROXY protocol header.
}

// Protocol is the protocol that a site's workers serve.
type Protocol uint8

// Worker protocols.
const (
	HTTP1 Protocol = iota
	GRPC           // GRPC is HTTP/2 without TLS. Requests may be idle indefinitely.
	TLS            // TLS is passed through to the workers; only plaintext requests are read here.
)

// checkPolicy enforces rate limits and, except on an app's own port (c.conn.App), the connection limit and client certificates. To reject
// r, it returns a refusal or sets rt.reply.
func (c *client) checkPolicy(r *http1.Request, rt *routeResult) (refusal *http1.StatusError) {
	s := rt.site
	c = c.connOwner() // the streams of a connection share its count and its certificate
	if c.shard.applyRateLimit(s.Limit, rt) ||
		slices.ContainsFunc(s.derived.limits, func(l *RateLimit) bool { return c.shard.applyRateLimit(l, rt) }) {
		return nil
	}
	if s.AcquireConn != nil && c.conn.App == "" && !c.acquireSite(s) {
		return &http1.StatusError{Status: 503, Reason: textConnLimit}
	}
	if (s.ClientCAs == "" && s.Protocol != TLS) || c.conn.App != "" {
		return nil
	}
	// A TLS connection opened for another host may have skipped the checks that this site requires, hence the 421.
	switch {
	case c.conn.Secure && (s.Protocol == TLS || c.conn.ServerName != string(normalizeHost(make([]byte, 0, 256), r.Host))):
		return &http1.StatusError{Status: 421, Reason: "this site needs a connection of its own"}
	case c.conn.Secure && c.hasValidCert(s.ClientCAs):
		rt.cert = c.certCheck.cert
		return nil
	case !c.conn.Secure && !rt.secure:
		if rt.reply = c.shard.redirectToHTTPS(r); rt.reply != nil { // the TLS handshake will request the certificate
			return nil
		}
	}
	return &http1.StatusError{Status: 403, Reason: "this site requires a valid client certificate"}
}

// applyRateLimit counts a request against l, which may be nil. If the limit is exceeded, it sets rt.reply and returns true.
func (s *shard) applyRateLimit(l *RateLimit, rt *routeResult) bool {
	if l == nil {
		return false
	}
	wait, evicted := l.Take(rt.client.Addr(), time.Now())
	stats := &s.engine.stats
	stats.evicted.Add(int64(evicted))
	if wait > 0 {
		stats.limited.Add(1)
		rt.reply = &localReply{status: 429, text: "this site's rate limit is exceeded", retryAfter: wait}
	}
	return wait > 0
}

type countedSite struct {
	app     string
	release func()
}

// acquireSite counts the connection once per site, and returns false at the limit. A trusted proxy is counted under its own address.
func (c *client) acquireSite(s *Site) bool {
	if slices.ContainsFunc(c.sites, func(v countedSite) bool { return v.app == s.App }) {
		return true
	}
	release := s.AcquireConn(c.conn.Client.Addr())
	if release != nil {
		c.sites = append(c.sites, countedSite{s.App, release})
	}
	return release != nil
}

func releaseSites(sites []countedSite) {
	for _, v := range sites {
		v.release()
	}
}

func (x *exchange) reportStatus() {
	if x.site.OnResponse != nil &&
		x.up != nil &&
		x.up.target.Kind == balancer.KindWorker &&
		x.rec.status != statusClientGone {
		x.site.OnResponse(x.up.target.ID, x.rec.status)
	}
}

// certCheck caches the verification of a client certificate for the life of the connection.
type certCheck struct {
	authorities string // empty if not yet checked
	cert        string // empty if verification failed
}

func (c *client) hasValidCert(authorities string) bool {
	if c.certCheck.authorities != authorities {
		c.certCheck = certCheck{authorities: authorities}
		if len(c.conn.ClientCerts) > 0 {
			if cert, ok := c.shard.engine.opts.VerifyCert(c.conn.ClientCerts, authorities); ok {
				c.certCheck.cert = cert
			}
		}
	}
	return c.certCheck.cert != ""
}

func (s *shard) refuseUnavailable(site *Site, reason string) *http1.StatusError {
	r := &http1.StatusError{Status: 503, Reason: reason}
	if site.DownPage != nil {
		r.Page = site.DownPage()
	}
	return r
}

// appendCeilSeconds appends d rounded up to whole seconds, at least 1.
func appendCeilSeconds(b []byte, d time.Duration) []byte {
	return strconv.AppendInt(b, int64(max(1, (d+time.Second-1)/time.Second)), 10)
}
