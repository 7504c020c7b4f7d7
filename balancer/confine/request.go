package confine

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"
	"time"

	"meshnode/balancer/fairness"
	"meshnode/balancer/stats"
)

const (
	maxLineSize = 512
	maxPathSize = 120 // in a key
	maxHostSize = 260
)

// Request is one HTTP request. Its owner calls Reset, and leaves it unchanged until the request has ended.
type Request struct {
	IsPoll      bool // its protocol keeps it open, and it holds nothing meanwhile
	IsStable    bool // it is for the stable side of a canary
	IsUploading bool // its body is still coming, so it is neither cause nor victim; EndUpload clears it

	line   []byte // method, space and target
	host   []byte
	client netip.Addr
	keys   *keySet // made on demand

	route   *route
	verdict *record // nil unless it is confined

	worker       *worker // nil unless it is running
	startedAt    time.Time
	loopTime     time.Duration // the longest silence of the worker that this request has ended
	isHeavy      bool
	besideLately int // the most confined requests on its worker shortly before it began
	hasBlocked   bool
	prev, next   *Request
}

// Reset describes a new request. line is like "GET /search?q=shoes", and is copied.
func (r *Request) Reset(line []byte, client netip.Addr) {
	r.line, r.client = append(r.line[:0], line[:min(len(line), maxLineSize)]...), client
	r.IsPoll, r.keys, r.route = false, nil, nil // Classify and Start set the rest
}

// SetHost copies the request's Host header. Reset keeps it.
func (r *Request) SetHost(host []byte) {
	r.host = append(r.host[:0], host[:min(len(host), maxHostSize)]...)
}

// formatHost returns the end of a key. An address is left out, because it names a server and not a tenant.
func (r *Request) formatHost() string {
	host, _, _ := strings.Cut(strings.ToLower(string(r.host)), ":")
	if strings.Trim(host, "0123456789.") == "" || host[0] == '[' {
		return ""
	}
	return " at " + strings.Map(replaceUnsafe, strings.TrimSuffix(host, "."))
}

func (r *Request) copyFrom(from *Request) {
	r.line, r.client, r.keys = append(r.line[:0], from.line...), from.client, from.keys
	r.host, r.route, r.startedAt = append(r.host[:0], from.host...), from.route, from.startedAt
}

func (r *Request) split() (method, path, query []byte) {
	end := bytes.IndexByte(r.line, '?')
	if end < 0 {
		end = len(r.line)
	} else {
		query = r.line[end+1:]
	}
	space := max(bytes.IndexByte(r.line[:end], ' '), 0)
	return r.line[:space], r.line[min(space+1, end):end], query
}

func (r *Request) appendRoute(b []byte) (name []byte, section int) {
	method, path, _ := r.split()
	return stats.AppendPattern(append(append(b, method...), ' '), path)
}

// scope says how many requests a key stands for. The narrowest is first. All keys but the last name the host.
type scope int

const (
	scopeOwnPath  scope = iota // GET /products/17 from 192.0.2.1
	scopeQuery                 // GET /products?(query 1a2b3c4d)
	scopePath                  // GET /products/17
	scopeClient                // GET /products/* from 192.0.2.1
	scopeRoute                 // GET /products/:id
	scopeSection               // GET /products/*
	scopeAllHosts              // GET /products/:id
	scopes
)

func (s scope) namesClient() bool { return s == scopeOwnPath || s == scopeClient }

// keySet holds the names under which a request can be confined. A key is empty if a wider one says the same.
type keySet [scopes]string

func (r *Request) listKeys() *keySet {
	if r.keys != nil {
		return r.keys
	}
	method, path, query := r.split()
	name, section := r.appendRoute(nil)
	route, host := string(name), r.formatHost()
	exact := string(method) + " " + strings.Map(replaceUnsafe, string(path[:min(len(path), maxPathSize)]))
	keys := &keySet{scopeRoute: route + host, scopeSection: route[:section] + "*" + host}
	if len(query) > 0 { // a query may hold a password, and keys are shown
		keys[scopeQuery] = fmt.Sprintf("%s?(query %08x)%s", exact, crc32.ChecksumIEEE(query), host)
	}
	if exact != route && exact != route+"/" {
		keys[scopePath] = exact + host
	}
	if host != "" {
		keys[scopeAllHosts] = route
	}
	if r.client.IsValid() {
		from := " from " + fairness.GroupClient(r.client).String()
		keys[scopeOwnPath], keys[scopeClient] = exact+host+from, keys[scopeSection]+from
	}
	r.keys = keys
	return keys
}

// findSender identifies the client, or the host, of which the evidence against a key needs several. It is 0 if one is enough.
func (r *Request) findSender(s scope) uint32 {
	switch {
	case s.namesClient() || !r.client.IsValid():
		return 0
	case s == scopeAllHosts:
		return crc32.ChecksumIEEE([]byte(r.formatHost()))
	}
	return fairness.HashClient(r.client)
}

// isExempt is true for a route that works, under the key of its whole section.
func (r *Request) isExempt(s int) bool { return scope(s) == scopeSection && r.route.works() }

func (r *Request) isNamedBy(key string) bool {
	s := slices.Index(r.listKeys()[:], key)
	return s >= 0 && !r.isExempt(s)
}

// replaceUnsafe keeps a path from passing for a pattern, and from controlling a terminal.
func replaceUnsafe(c rune) rune {
	if c <= ' ' ||
		c > '~' ||
		c == '*' ||
		c == ':' {
		return '_'
	}
	return c
}
