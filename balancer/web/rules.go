package web

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"meshnode/balancer/web/http1"
)

// Rules holds the configured request handling of a site or one of its locations. It is immutable.
type Rules struct {
	Redirects       *Redirects   // Redirects may be nil.
	Access          *Access      // Access admits clients by address; nil admits all.
	Auth            *BasicAuth   // Auth, if set, requires a password.
	ResponseHeaders *HeaderEdits // ResponseHeaders, if set, applies to responses below status 400.
	ErrorHeaders    *HeaderEdits // ErrorHeaders, if set, applies to all other responses.
	RequestHeaders  *HeaderEdits // RequestHeaders, if set, applies to requests sent to workers.
	StripPrefix     string       // StripPrefix is removed from the path before forwarding.
	Port            int          // Port is the worker port; 0 means the main port.
	IsStatic        bool         // IsStatic is set if the workers are meshnode's file servers; their errors get ErrorPage.
	// ErrorPage, if set, returns the custom page for an error that meshnode generates, or nil. It must not block.
	ErrorPage func(status int) *Page

	authConflict bool // the path may also match a location with different users than Auth
}

// Page is a custom error page.
type Page struct {
	ContentType string
	Body        []byte
}

// Location is a subset of a site's paths with its own rules, as in NGINX.
type Location struct {
	Path  string // Path is a path prefix, or a list of file and directory name patterns.
	Site  *Site
	Named []Location // Named are nested locations that match by name pattern.
	// HasOwnGuard marks a name pattern whose restrictions also apply where an earlier pattern matches. Such patterns come first.
	HasOwnGuard bool
}

// HeaderEdit sets, adds or removes one header.
type HeaderEdit struct {
	Name, Value string // an empty Value removes the header
	Append      bool   // Append keeps existing headers of the same name.
}

// HeaderEdits is a compiled list of header edits.
type HeaderEdits struct {
	remove             []string // lower-case header names
	lengths            uint64   // bit set of the name lengths in remove (capped at 63), to skip comparisons
	add                []http1.Header
	removesProxyHeader bool   // remove includes a header that the proxy itself adds
	forbidsCompression bool   // add names an encoding, or no-transform
	host               []byte // Host override, or nil
}

// NewHeaderEdits compiles edits. It returns nil if there are none.
func NewHeaderEdits(edits []HeaderEdit) *HeaderEdits {
	if len(edits) == 0 {
		return nil
	}
	e := &HeaderEdits{}
	for _, edit := range edits {
		lower := strings.ToLower(edit.Name)
		switch {
		case lower == "host":
			e.host = []byte(edit.Value)
			continue
		case !edit.Append:
			e.remove = append(e.remove, lower)
			e.lengths |= 1 << min(len(lower), 63)
			e.removesProxyHeader = e.removesProxyHeader || isProxyHeader([]byte(lower)) || lower == "via"
			e.add = slices.DeleteFunc(e.add, func(f http1.Header) bool { return http1.Is(f.Name, lower) })
		}
		if edit.Value != "" {
			e.add = append(e.add, http1.Header{Name: []byte(edit.Name), Value: []byte(edit.Value)})
			isFinal := lower == "cache-control" && strings.Contains(strings.ToLower(edit.Value), "no-transform")
			e.forbidsCompression = e.forbidsCompression || isFinal || lower == "content-encoding"
		}
	}
	return e
}

func (e *HeaderEdits) shouldRemove(name []byte) bool {
	return e.lengths>>min(len(name), 63)&1 != 0 && slices.ContainsFunc(e.remove, func(lower string) bool { return http1.Is(name, lower) })
}

// isAdded is false for nil edits.
func (e *HeaderEdits) isAdded(name []byte) bool {
	return e != nil && slices.ContainsFunc(e.add, func(f http1.Header) bool { return bytes.EqualFold(f.Name, name) })
}

// forbidsCompression is false for nil rules.
func (r *Rules) forbidsCompression() bool {
	return r != nil && r.ResponseHeaders != nil && r.ResponseHeaders.forbidsCompression
}

// apply edits headers in place.
func (e *HeaderEdits) apply(headers []http1.Header) []http1.Header {
	out := headers[:0]
	for _, f := range headers {
		if !e.shouldRemove(f.Name) {
			out = append(out, f)
		}
	}
	return append(out, e.add...)
}

func (e *HeaderEdits) appendLines(b []byte) []byte {
	for _, f := range e.add {
		b = append(append(append(append(b, f.Name...), ": "...), f.Value...), "\r\n"...)
	}
	return b
}

// removeLines deletes the headers listed in e.remove from the wire-format lines in b[from:].
func (e *HeaderEdits) removeLines(b []byte, from int) []byte {
	out := b[:from]
	for rest := b[from:]; len(rest) > 0; {
		n := bytes.IndexByte(rest, '\n') + 1
		if !e.shouldRemove(rest[:bytes.IndexByte(rest, ':')]) {
			out = append(out, rest[:n]...)
		}
		rest = rest[n:]
	}
	return out
}

// Access allows or denies clients by IP address. The most specific matching network wins.
type Access struct {
	nets         []prefixSet
	defaultAllow bool
	also         *Access // if set, must also allow the client
}

type prefixSet struct {
	bits  int
	allow map[netip.Prefix]bool
}

// NewAccess compiles the lists, or returns nil if both are empty. The zero Prefix matches all addresses. A network in both is denied.
func NewAccess(allow, deny []netip.Prefix) *Access {
	if len(allow)+len(deny) == 0 {
		return nil
	}
	a := &Access{defaultAllow: len(allow) == 0}
	for i, list := range [][]netip.Prefix{allow, deny} {
		for _, p := range list {
			if !p.IsValid() {
				a.defaultAllow = i == 0
				continue
			}
			index := slices.IndexFunc(a.nets, func(s prefixSet) bool { return s.bits == p.Bits() })
			if index < 0 {
				index = len(a.nets)
				a.nets = append(a.nets, prefixSet{p.Bits(), make(map[netip.Prefix]bool)})
			}
			a.nets[index].allow[p] = i == 0
		}
	}
	slices.SortFunc(a.nets, func(x, y prefixSet) int { return cmp.Compare(y.bits, x.bits) })
	return a
}

func (a *Access) isAllowed(client netip.Addr) bool {
	if a == nil {
		return true
	}
	if !a.also.isAllowed(client) {
		return false
	}
	client = client.Unmap().WithZone("")
	for _, s := range a.nets {
		if s.bits > client.BitLen() {
			continue
		}
		p, _ := client.Prefix(s.bits) // cannot fail: the length was checked above
		if allowed, ok := s.allow[p]; ok {
			return allowed
		}
	}
	return a.defaultAllow
}

// errorBody returns the site's error page for status, or else a line of text with the reason. r may be nil.
func (r *Rules) errorBody(status int, reason string) (text []byte, contentType string) {
	if r != nil && r.ErrorPage != nil {
		if p := r.ErrorPage(status); p != nil {
			return p.Body, p.ContentType
		}
	}
	return []byte(strconv.Itoa(status) + " " + http1.StatusText(status) + ": " + reason + "\n"), contentTypeText
}

// rulesFor returns the site's rules for this connection. A peer has already applied them to the requests that it forwards.
func (c *client) rulesFor(s *Site) *Rules {
	if s == nil || c.conn.Peer != "" {
		return nil
	}
	return s.Rules
}

func (c *client) appendRequest(b []byte, r *http1.Request, rt *routeResult) []byte {
	rules := rt.site.Rules
	if rules.RequestHeaders == nil && rules.StripPrefix == "" {
		return r.Append(b, c.shouldDropHeader, func(b []byte) []byte { return c.appendForwarded(b, &rt.origin) })
	}
	edits := rules.RequestHeaders
	if edits == nil {
		edits = &HeaderEdits{}
	}
	if edits.host != nil {
		r.Host = edits.host
	}
	return r.Append(b, func(name []byte) bool {
		return c.shouldDropHeader(name) ||
			edits.shouldRemove(name) ||
			(rules.StripPrefix != "" && http1.Is(name, "x-forwarded-prefix"))
	}, func(b []byte) []byte {
		from := len(b)
		b = c.appendForwarded(b, &rt.origin)
		if rules.StripPrefix != "" {
			b = append(append(append(append(b, headerPrefix+": "...), rt.prefix...), rules.StripPrefix...), "\r\n"...)
		}
		if edits.removesProxyHeader {
			b = edits.removeLines(b, from)
		}
		return edits.appendLines(b)
	})
}

// findRedirect returns the configured redirect for r, or nil. On an HTTPS-only site, it points directly to the https URL.
func (c *client) findRedirect(r *http1.Request, rt *routeResult) *localReply {
	redirects := rt.site.Rules.Redirects
	if redirects == nil || len(r.Path) == 0 {
		return nil
	}
	rule, n := redirects.findRule(r.Host, rt.path)
	if rule == nil {
		return nil
	}
	url := rule.buildLocation(r, rt.path, n)
	if url[0] == '/' &&
		rt.site.Secure &&
		!rt.secure &&
		c.conn.App == "" {
		url = c.shard.httpsOrigin(r) + url
	}
	return &localReply{status: rule.Code, location: url}
}

// checkAccess checks the client's address and password, and sets rt.reply to reject the request.
func (c *client) checkAccess(r *http1.Request, rt *routeResult) {
	rules := rt.site.Rules
	switch {
	case !rules.Access.isAllowed(rt.client.Addr()):
		rt.reply = &localReply{status: 403, text: textAddressDenied}
	case rules.authConflict && getHeader(&r.Message, "authorization") != nil:
		rt.reply = &localReply{status: 400, text: "the path could match locations with different passwords; use its exact spelling"}
	case rules.Auth != nil:
		c.checkPassword(rules.Auth, r, rt)
	}
	// ACME validation comes from any address and has no password, so let it read the challenge file that certbot wrote.
	if rt.reply != nil &&
		rt.site.Files != nil &&
		rules.StripPrefix == "" &&
		canServeFile(r) &&
		isChallenge(r.Path) {
		rt.sources.fileOnly, rt.reply = &http1.StatusError{Status: rt.reply.status, Reason: rt.reply.text}, nil
	}
}

// checkPassword consults only cached results. It sets rt.reply to reject the request, or rt.needsAuth if a full check is required.
func (c *client) checkPassword(auth *BasicAuth, r *http1.Request, rt *routeResult) {
	c = c.connOwner() // the streams of a connection share its last login
	value, l := getHeader(&r.Message, "authorization"), &c.shard.scratch.login
	if c.lastLogin != nil && c.lastLogin.isSame(auth, value) {
		rt.user = c.lastLogin.user
		return
	}
	if !l.parseHeader(value) {
		rt.reply = &localReply{status: 401, text: "a user name and a password are needed"}
		return
	}
	rt.user = l.user
	switch valid, cached := auth.cachedResult(l); {
	case valid && len(value) > maxCachedAuthSize:
	case valid:
		c.lastLogin = &cachedLogin{auth, bytes.Clone(value), bytes.Clone(l.user)}
	case cached:
		rt.reply = &localReply{status: 401, text: textWrongPassword}
	default:
		rt.needsAuth = true
	}
}

const textWrongPassword = "the user name or the password is wrong"

func (r *Rules) editsFor(status int) *HeaderEdits {
	if status >= 400 {
		return r.ErrorHeaders
	}
	return r.ResponseHeaders
}

// restorePrefix adds the stripped path prefix to a Location header, unless the worker already did so using X-Forwarded-Prefix.
func (x *exchange) restorePrefix(resp *http1.Response) {
	prefix := strings.TrimSuffix(x.info.rules.StripPrefix, "/")
	for i, f := range resp.Headers {
		if prefix == "" || !http1.Is(f.Name, "location") {
			continue
		}
		site, path := f.Value[:0], f.Value
		if scheme, rest, ok := bytes.Cut(f.Value, []byte("://")); ok { // rewrite absolute URLs only if they point to this site
			host, _, _ := bytes.Cut(rest, []byte{'/'})
			n := len(scheme) + len("://") + len(host)
			site, path = f.Value[:n], f.Value[n:]
			if s, _ := x.client.shard.engine.table.Load().Find(host, []byte(prefix)); s == nil || s.App != x.site.App {
				continue
			}
		}
		page, _, _ := bytes.Cut(path, []byte{'?'})
		if (len(path) == 0 || path[0] == '/') &&
			!bytes.HasPrefix(path, []byte("//")) &&
			!(pathPrefix{text: prefix}).matchesPath(page) {
			resp.Headers[i].Value = slices.Concat(site, []byte(prefix), path)
		}
	}
}

// applyToResponse edits the response headers. It returns b, the start of the body, or the site's error page if a file server failed.
func (r *Rules) applyToResponse(up *upstream, resp *http1.Response, b []byte) []byte {
	// Keep the no-store that meshnode's file servers send for a missing script, or the site's header edits could make the 404 cacheable.
	uncached := (r.IsStatic || up.target.Kind == kindFiles) && string(getHeader(&resp.Message, "cache-control")) == "no-store"
	if r.IsStatic && resp.Status >= 400 && r.ErrorPage != nil {
		if page := r.ErrorPage(resp.Status); page != nil {
			b = replaceBody(up, resp, b, page)
		}
	}
	if edits := r.editsFor(resp.Status); edits != nil {
		resp.Headers = edits.apply(resp.Headers)
	}
	if uncached {
		replaceCacheHeaders(resp, "no-store")
	}
	return b
}

func replaceBody(up *upstream, resp *http1.Response, b []byte, page *Page) []byte {
	complete := resp.Body == http1.NoBody || (resp.Body == http1.FixedLength && resp.Size == int64(len(b)))
	up.noReuse = up.noReuse || !complete // the rest of the original body is never read
	kept := resp.Headers[:0]
	for _, f := range resp.Headers {
		if !isContentHeader(f.Name) {
			kept = append(kept, f)
		}
	}
	resp.Headers = append(kept, http1.Header{Name: []byte("Content-Type"), Value: []byte(page.ContentType)})
	if resp.Body == http1.NoBody {
		resp.DeclaredSize = int64(len(page.Body))
		return b
	}
	resp.Body, resp.Size = http1.FixedLength, int64(len(page.Body))
	return page.Body
}

func isContentHeader(name []byte) bool {
	for _, lower := range [...]string{"content-type", "content-length", "content-encoding", "content-range", "accept-ranges", "etag",
		"last-modified", "cache-control"} {
		if http1.Is(name, lower) {
			return true
		}
	}
	return false
}
