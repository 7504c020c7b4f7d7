package web

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"meshnode/balancer/proxy/web/http1"
)

// Rules are what an operator has changed about the requests of a site, or of a part of it. They do not change.
type Rules struct {
	Redirects *Redirects // Redirects lead clients elsewhere; nil = none do.
	Access    *Access    // Access admits clients by address; nil admits all.
	Guard     *Guard     // Guard asks for a password; nil = none is asked for.
	Answers   *Changes   // Answers are changes to the fields of answers; nil = there are none.
	Errors    *Changes   // Errors are the same for answers from status 400 on.
	Requests  *Changes   // Requests are the same for what workers get.
	Strip     string     // Strip is the beginning that workers do not see of paths; empty = they see all.
	Port      int        // Port of a worker that gets the requests; 0 = the one that it serves clients at.
	Own       bool       // Own: the workers are file servers of ours, whose errors are our own.
	// Page is what clients get in the place of an error of our own, nil where there is no such page. It does not block. nil = there are none.
	Page func(status int) *Page

	ambiguous bool // the request may be meant for another location, which has other users than Guard
}

// Page is a file that takes the place of an answer's text.
type Page struct {
	Kind string // Kind is the Content-Type.
	Text []byte
}

// Part is a part of a site: the requests whose paths begin with a certain one.
type Part struct {
	Path  string // Path is how they begin, or the names of files and folders in them.
	Site  *Site
	Named []Part // Named are files and folders in the part with rules of their own.
}

// Change is one change to the fields of a head.
type Change struct {
	Name, Value string // an empty value takes the field away
	More        bool   // More adds the field and keeps other fields of the same name.
}

// Changes are changes to the fields of a head, ready for use.
type Changes struct {
	gone  []string // names of fields that are left out, in lower case
	sizes uint64   // a bit for each length of the names
	add   []http1.Field
	ours  bool   // one of them is a field that a worker is told by us
	host  []byte // that a worker is told, nil = the one that was asked for
}

// NewChanges makes all; nil where there are none.
func NewChanges(all []Change) *Changes {
	if len(all) == 0 {
		return nil
	}
	c := &Changes{}
	for _, one := range all {
		lower := strings.ToLower(one.Name)
		switch {
		case lower == "host":
			c.host = []byte(one.Value)
			continue
		case !one.More:
			c.gone = append(c.gone, lower)
			c.sizes |= 1 << min(len(lower), 63)
			c.ours = c.ours || ofProxies([]byte(lower)) || lower == "via"
			c.add = slices.DeleteFunc(c.add, func(f http1.Field) bool { return http1.Is(f.Name, lower) })
		}
		if one.Value != "" {
			c.add = append(c.add, http1.Field{Name: []byte(one.Name), Value: []byte(one.Value)})
		}
	}
	return c
}

// drops reports whether fields of a name are left out.
func (c *Changes) drops(name []byte) bool {
	return c.sizes>>min(len(name), 63)&1 != 0 && slices.ContainsFunc(c.gone, func(lower string) bool { return http1.Is(name, lower) })
}

// apply changes the fields of a head, in their own memory.
func (c *Changes) apply(fields []http1.Field) []http1.Field {
	out := fields[:0]
	for _, f := range fields {
		if !c.drops(f.Name) {
			out = append(out, f)
		}
	}
	return append(out, c.add...)
}

// lines appends what is added, as it stands in a head.
func (c *Changes) lines(b []byte) []byte {
	for _, f := range c.add {
		b = append(append(append(append(b, f.Name...), ": "...), f.Value...), "\r\n"...)
	}
	return b
}

// removeLines takes lines out of a head that are of fields which are left out.
func (c *Changes) removeLines(b []byte, from int) []byte {
	out := b[:from]
	for rest := b[from:]; len(rest) > 0; {
		n := bytes.IndexByte(rest, '\n') + 1
		if !c.drops(rest[:bytes.IndexByte(rest, ':')]) {
			out = append(out, rest[:n]...)
		}
		rest = rest[n:]
	}
	return out
}

// Access tells by their addresses which clients may come. The smallest network that a client is in decides.
type Access struct {
	nets  []prefixSet
	other bool    // admits clients outside all listed networks
	also  *Access // has to admit the client too
}

// prefixSet are networks of one size.
type prefixSet struct {
	bits  int
	allow map[netip.Prefix]bool
}

// NewAccess makes it of networks, of which the zero one stands for all addresses; nil where there are none. One that is in both is denied.
func NewAccess(allow, deny []netip.Prefix) *Access {
	if len(allow)+len(deny) == 0 {
		return nil
	}
	a := &Access{other: len(allow) == 0}
	for i, list := range [][]netip.Prefix{allow, deny} {
		for _, p := range list {
			if !p.IsValid() {
				a.other = i == 0
				continue
			}
			at := slices.IndexFunc(a.nets, func(s prefixSet) bool { return s.bits == p.Bits() })
			if at < 0 {
				at = len(a.nets)
				a.nets = append(a.nets, prefixSet{p.Bits(), make(map[netip.Prefix]bool)})
			}
			a.nets[at].allow[p] = i == 0
		}
	}
	slices.SortFunc(a.nets, func(x, y prefixSet) int { return cmp.Compare(y.bits, x.bits) })
	return a
}

// admits reports whether a client may come. nil admits all.
func (a *Access) admits(client netip.Addr) bool {
	if a == nil {
		return true
	}
	if !a.also.admits(client) {
		return false
	}
	client = client.Unmap().WithZone("")
	for _, s := range a.nets {
		if s.bits > client.BitLen() {
			continue
		}
		p, _ := client.Prefix(s.bits) // which it has
		if allowed, ok := s.allow[p]; ok {
			return allowed
		}
	}
	return a.other
}

// page is the text of an error of ours, with its kind: the site's page for it, or a line that says why. nil is a site without rules.
func (r *Rules) page(status int, why string) (text []byte, kind string) {
	if r != nil && r.Page != nil {
		if p := r.Page(status); p != nil {
			return p.Text, p.Kind
		}
	}
	return []byte(strconv.Itoa(status) + " " + http1.Reason(status) + ": " + why + "\n"), plainText
}

// rules returns the site's rules for this connection. A peer has already applied them to the requests that it forwards.
func (c *client) rules(s *Site) *Rules {
	if s == nil || c.arrival.Peer != "" {
		return nil
	}
	return s.Rules
}

// changed appends a request as it is sent on, with the changes of its site.
func (c *client) changed(b []byte, r *http1.Request, m *routing) []byte {
	rules := m.site.Rules
	if rules.Requests == nil && rules.Strip == "" {
		return r.Append(b, c.drops, func(b []byte) []byte { return c.appendForwarded(b, &m.origin) })
	}
	changes := rules.Requests
	if changes == nil {
		changes = &Changes{}
	}
	if changes.host != nil {
		r.Host = changes.host
	}
	return r.Append(b, func(name []byte) bool {
		return c.drops(name) || changes.drops(name) || rules.Strip != "" && http1.Is(name, "x-forwarded-prefix")
	}, func(b []byte) []byte {
		from := len(b)
		b = c.appendForwarded(b, &m.origin)
		if rules.Strip != "" {
			b = append(append(append(append(b, fieldPrefix+": "...), m.prefix...), rules.Strip...), "\r\n"...)
		}
		if changes.ours {
			b = changes.removeLines(b, from)
		}
		return changes.lines(b)
	})
}

// redirected leads a client elsewhere, over TLS at once if that is what its site is served by; nil = it stays.
func (c *client) redirected(r *http1.Request, m *routing) *reply {
	all := m.site.Rules.Redirects
	if all == nil || len(r.Path) == 0 {
		return nil
	}
	to, n := all.find(r.Host, m.path)
	if to == nil {
		return nil
	}
	where := to.location(r, m.path, n)
	if where[0] == '/' && m.site.Secure && !m.secure && c.arrival.App == "" {
		where = c.s.secureHost(r) + where
	}
	return &reply{status: to.Code, location: where}
}

// guarded looks whether a client may come, by its address and its password.
func (c *client) guarded(r *http1.Request, m *routing) {
	rules := m.site.Rules
	switch {
	case !rules.Access.admits(m.client.Addr()):
		m.reply = &reply{status: 403, text: textAddress}
	case rules.ambiguous && field(&r.Head, "authorization") != nil:
		m.reply = &reply{status: 400, text: "the path may mean locations with different passwords; write it as the site does"}
	case rules.Guard != nil:
		c.identified(rules.Guard, r, m)
	}
	// A certificate authority comes from anywhere and has no password. It may read the file that certbot has written.
	if m.reply != nil && m.site.Files != nil && rules.Strip == "" && readsFile(r) && isChallenge(r.Path) {
		m.sources.fileOnly, m.reply = &http1.Refusal{Status: m.reply.status, Why: m.reply.text}, nil
	}
}

// identified looks whether a client has a password for a guard.
func (c *client) identified(g *Guard, r *http1.Request, m *routing) {
	c = c.connection() // the streams of a connection share its last login
	value, l := field(&r.Head, "authorization"), &c.s.scratch.login
	if c.shown != nil && c.shown.again(g, value) {
		m.user = c.shown.user
		return
	}
	if !l.read(value) {
		m.reply = &reply{status: 401, text: "a user name and a password are needed"}
		return
	}
	m.user = l.user
	switch right, sure := g.knows(l); {
	case right && len(value) > shownMost:
	case right:
		c.shown = &lastLogin{g, bytes.Clone(value), bytes.Clone(l.user)}
	case sure:
		m.reply = &reply{status: 401, text: wrongPassword}
	default:
		m.doubt = true
	}
}

const wrongPassword = "the user name or the password is wrong"

// changes apply to the fields of an answer.
func (r *Rules) changes(status int) *Changes {
	if status >= 400 {
		return r.Errors
	}
	return r.Answers
}

// relocated puts back into the Location of an answer what the worker has not seen of the path: one that knows of it, by X-Forwarded-Prefix, names it itself.
func (x *exchange) relocated(a *http1.Answer) {
	prefix := strings.TrimSuffix(x.about.rules.Strip, "/")
	for i, f := range a.Fields {
		if prefix == "" || !http1.Is(f.Name, "location") {
			continue
		}
		site, path := f.Value[:0], f.Value
		if scheme, rest, ok := bytes.Cut(f.Value, []byte("://")); ok { // to a place of this site, or to another one
			host, _, _ := bytes.Cut(rest, []byte{'/'})
			n := len(scheme) + len("://") + len(host)
			site, path = f.Value[:n], f.Value[n:]
			if s, _ := x.c.s.e.table.Load().Find(host, []byte(prefix)); s == nil || s.App != x.site.App {
				continue
			}
		}
		page, _, _ := bytes.Cut(path, []byte{'?'})
		if (len(path) == 0 || path[0] == '/') && !bytes.HasPrefix(path, []byte("//")) && !(pathPrefix{text: prefix}).holds(page) {
			a.Fields[i].Value = slices.Concat(site, []byte(prefix), path)
		}
	}
}

// answered changes the head of an answer, whose body b begins, and returns that. An error of a file server of ours gets the site's page for it.
func (r *Rules) answered(up *upstream, a *http1.Answer, b []byte) []byte {
	// Our file servers say no-store for a missing script. The headers of its location are meant for the script.
	uncached := (r.Own || up.t.Kind == kindFiles) && string(field(&a.Head, "cache-control")) == "no-store"
	if r.Own && a.Status >= 400 && r.Page != nil {
		if page := r.Page(a.Status); page != nil {
			b = instead(up, a, b, page)
		}
	}
	if c := r.changes(a.Status); c != nil {
		a.Fields = c.apply(a.Fields)
	}
	if uncached {
		replaceCaching(a, "no-store")
	}
	return b
}

// instead puts a page in the place of an answer's body.
func instead(up *upstream, a *http1.Answer, b []byte, page *Page) []byte {
	whole := a.Body == http1.None || a.Body == http1.Length && a.Size == int64(len(b))
	up.ends = up.ends || !whole // the rest of it is discarded
	kept := a.Fields[:0]
	for _, f := range a.Fields {
		if !ofBody(f.Name) {
			kept = append(kept, f)
		}
	}
	a.Fields = append(kept, http1.Field{Name: []byte("Content-Type"), Value: []byte(page.Kind)})
	if a.Body == http1.None {
		a.Promised = int64(len(page.Text))
		return b
	}
	a.Body, a.Size = http1.Length, int64(len(page.Text))
	return page.Text
}

// ofBody reports whether a field says something of the body.
func ofBody(name []byte) bool {
	for _, lower := range [...]string{"content-type", "content-length", "content-encoding", "content-range", "accept-ranges", "etag", "last-modified", "cache-control"} {
		if http1.Is(name, lower) {
			return true
		}
	}
	return false
}
