package web

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
)

// Edge is what a site wants done with its requests beside passing them on.
type Edge struct {
	Trusted []netip.Prefix // Trusted are the proxies that may name the client's address and protocol.
	Limit   *Limit         // Limit bounds the requests of single clients; nil = none.
	// Enter counts a connection of a client, and returns what takes it back; nil where there is no room for it. Enter is nil where there is no limit.
	Enter    func(client netip.Addr) (leave func())
	Log      func(line []byte) // Log takes a line for each request, in JSON; it does not block. nil = nobody does.
	Compress bool              // Compress has answers of text compressed.
	Patience time.Duration     // Patience is how long a worker may take until its answer begins; 0 = no limit.
	Page     func() []byte     // Page is what clients get while no worker is there, nil where there is no such page. It does not block. nil = a line of text.
	Stopped  bool              // Stopped: nobody is to be asked.
	Clients  string            // Clients are the authorities (PEM) of which each client must have a certificate; empty = none must.
	// Judge is told with which status a worker has answered, also where it did not. It is called by several goroutines at once; nil = nobody wants to know.
	Judge func(worker string, status int)
	// ReleaseOf returns stats.Request.Release for a target. It may be nil.
	ReleaseOf  func(target string) uint64
	Workers    Protocol // Workers is what the site's workers speak.
	SendsProxy bool     // SendsProxy: the workers expect a PROXY protocol header.
}

// Protocol is what workers speak.
type Protocol uint8

// The protocols.
const (
	HTTP1 Protocol = iota
	GRPC           // GRPC is HTTP/2 without TLS. A request may be silent for any time.
	TLS            // TLS: clients speak it with the workers. Only requests without TLS are read here.
)

// refused looks whether a request of a client is one that no worker is asked for.
func (c *client) refused(r *http1.Request, m *routing) (why *http1.Refusal) {
	s := m.site
	c = c.connection() // the streams of a connection share its count and its certificate
	if c.s.overLimit(s.Limit, m) || slices.ContainsFunc(s.inner.limits, func(l *Limit) bool { return c.s.overLimit(l, m) }) {
		return nil
	}
	if s.Enter != nil && c.arrival.App == "" && !c.enters(s) {
		return &http1.Refusal{Status: 503, Why: textConnections}
	}
	if s.Clients == "" && s.Workers != TLS || c.arrival.App != "" {
		return nil
	}
	switch {
	case c.arrival.Secure && (s.Workers == TLS || c.arrival.Name != string(plain(make([]byte, 0, 256), r.Host))): // it was made for another host, which asks for less
		return &http1.Refusal{Status: 421, Why: "this site needs a connection of its own"}
	case c.arrival.Secure && c.proves(s.Clients):
		m.cert = c.proof.shown
		return nil
	case !c.arrival.Secure && !m.secure:
		if m.reply = c.s.elsewhere(r); m.reply != nil { // where the certificate is asked for
			return nil
		}
	}
	return &http1.Refusal{Status: 403, Why: "this site serves only those who have a certificate for it"}
}

// overLimit counts a request, and sets its reply if the client has sent too many. nil is no limit.
func (s *shard) overLimit(l *Limit, m *routing) bool {
	if l == nil {
		return false
	}
	wait, forgotten := l.Take(m.client.Addr(), time.Now())
	stats := &s.e.stats
	stats.forgotten.Add(int64(forgotten))
	if wait > 0 {
		stats.limited.Add(1)
		m.reply = &reply{status: 429, text: "this site takes fewer requests of one client", retry: wait}
	}
	return wait > 0
}

// countedSite is a site that a connection has asked for, and that counts its clients.
type countedSite struct {
	app   string
	leave func()
}

// enters counts the connection at a site, once; false means that there is no room. What a trusted proxy sends is counted as the proxy's.
func (c *client) enters(s *Site) bool {
	if slices.ContainsFunc(c.visits, func(v countedSite) bool { return v.app == s.App }) {
		return true
	}
	leave := s.Enter(c.arrival.Client.Addr())
	if leave != nil {
		c.visits = append(c.visits, countedSite{s.App, leave})
	}
	return leave != nil
}

func leaveSites(visits []countedSite) {
	for _, v := range visits {
		v.leave()
	}
}

// judge tells how a worker has done, once the exchange is over.
func (x *exchange) judge() {
	if x.site.Judge != nil && x.up != nil && x.up.t.Kind == balancer.KindWorker && x.record.status != clientGone {
		x.site.Judge(x.up.t.ID, x.record.status)
	}
}

// certCheck is what is known of a client's certificate.
type certCheck struct {
	of    string // the authorities that were asked for; empty = none were
	shown string // empty = it has none of theirs
}

// proves reports whether the client has shown a certificate of one of these authorities. It is looked at once for a connection.
func (c *client) proves(to string) bool {
	if c.proof.of != to {
		c.proof = certCheck{of: to}
		if c.arrival.Proves != nil {
			if shown, ok := c.arrival.Proves(to); ok {
				c.proof.shown = shown
			}
		}
	}
	return c.proof.shown != ""
}

// absent is the answer while no worker is there.
func (s *shard) absent(site *Site, why string) *http1.Refusal {
	r := &http1.Refusal{Status: 503, Why: why}
	if site.Page != nil {
		r.Page = site.Page()
	}
	return r
}

// seconds appends a time as whole seconds, of which there is at least one.
func seconds(b []byte, d time.Duration) []byte {
	return strconv.AppendInt(b, int64(max(1, (d+time.Second-1)/time.Second)), 10)
}
