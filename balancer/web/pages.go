package web

import (
	"bytes"
	"io"
	"net/url"
	"slices"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// This file answers a request with a page that a worker of this server has sent before. It goes by the request as a worker would get it,
// so all of the site's rules have run.

// refreshTimeout bounds the request with which the engine replaces a stale page.
const refreshTimeout = time.Minute

// pageState is an exchange's part in the store of pages.
type pageState struct {
	ticket     cache.Ticket // valid if the response may be stored
	lead       *cache.Lead  // set while other requests wait for the response
	fill       *cache.Fill
	waitsUntil time.Duration // 0 before the first wait
	isCaughtUp bool
	changed    cache.Tag // of a stored page that the request may change; 0 for none
}

// end is for an exchange that has brought no page. Another request may try.
func (p *pageState) end() {
	p.fill.Abort()
	p.lead.End(true)
	p.fill, p.lead = nil, nil
}

// usedPages returns nil if the store has no part in the request. A process that has handed over hears of no purge.
func (x *exchange) usedPages() *cache.Pages {
	pages := x.site.derived.pages
	if !pages.IsUsed() || x.info.port != 0 || x.client.shard.engine.isHandedOver() {
		return nil
	}
	return pages
}

func (x *exchange) servePageOrDispatch() {
	pages := x.usedPages()
	if pages == nil || x.info.sources.fileOnly != nil {
		x.dispatch()
		return
	}
	if x.awaitPurges(pages) {
		return
	}
	ticket := pages.NewTicket()
	if x.site.Cache && !x.info.isSafe && ticket.IsValid() {
		x.notePageChange(pages, ticket)
	}
	// A canary's visitor may belong to another server's release.
	if !x.info.readOnly ||
		x.info.isStream ||
		x.info.sticky.canary != nil ||
		!ticket.IsValid() {
		x.dispatch()
		return
	}
	r := x.reparseRequest()
	if r == nil || !canServeFile(r) || isPersonal(r) {
		x.dispatch()
		return
	}
	x.page.ticket = ticket
	if x.site.derived.refreshesPages || !x.servePage(pages, r) {
		x.dispatch()
	}
}

// awaitPurges holds a request while this server catches up after a stall. The workers' own caches depend on that too.
func (x *exchange) awaitPurges(pages *cache.Pages) (isWaiting bool) {
	caughtUp := pages.CatchUp()
	if caughtUp == nil || x.page.isCaughtUp {
		return false
	}
	x.page.isCaughtUp = true
	resume := x.resumeLookup()
	return x.client.shard.engine.tryGo(func() {
		<-caughtUp
		resume(true)
	})
}

// resumeLookup returns a function that any goroutine may call.
func (x *exchange) resumeLookup() func(mayWaitAgain bool) {
	c, gen := x.client, x.gen
	return func(mayWaitAgain bool) {
		c.shard.loop.Run(func() {
			if x.gen != gen {
				return
			}
			if !mayWaitAgain {
				x.page.waitsUntil = -1
			}
			x.servePageOrDispatch()
			c.wake()
		})
	}
}

// isPersonal selects requests with credentials, and those of Next.js's draft mode and revalidation.
func isPersonal(r *http1.Request) bool {
	return slices.ContainsFunc(r.Headers, func(f http1.Header) bool {
		isDraft := http1.Is(f.Name, "cookie") && bytes.Contains(f.Value, []byte("__prerender_bypass"))
		return isDraft ||
			http1.Is(f.Name, "authorization") ||
			http1.Is(f.Name, "client-cert") ||
			http1.Is(f.Name, "x-prerender-revalidate")
	})
}

// pageKey names a request's URL. It is valid until the next request is read.
func (s *shard) pageKey(r *http1.Request) []byte {
	key := append(append(append(s.scratch.storeKey[:0], r.Target...), ' '), r.Host...)
	for _, f := range r.Headers {
		if isAboutSite(f.Name) && !http1.Is(f.Name, "host") && !http1.Is(f.Name, "origin") {
			key = append(append(append(append(key, '\n'), f.Name...), ':'), f.Value...)
		}
	}
	s.scratch.storeKey = key
	return key
}

// servePage reports whether it has answered the request, or has it wait.
func (x *exchange) servePage(pages *cache.Pages, r *http1.Request) bool {
	s := x.client.shard
	found := pages.Find(x.page.ticket, s.pageKey(r), r.Headers)
	s.scratch.storeKey = found.Key
	if found.Entry != nil {
		if found.IsStale {
			x.refreshPage(pages, found.Entry)
		}
		return x.serveStored(found.Entry, r)
	}
	if x.page.waitsUntil == 0 {
		x.page.waitsUntil = s.now() + cache.MaxWait
	}
	if s.now() >= x.page.waitsUntil || (!found.IsKnown && pages.IsDynamic(r.Path)) {
		return false
	}
	var isWaiting bool
	x.page.lead, isWaiting = pages.Join(found.Key, asksForWholePage(r), x.resumeLookup())
	if x.page.lead != nil && pages.Find(x.page.ticket, s.pageKey(r), r.Headers).Entry != nil { // stored since the first look
		x.page.end()
		return x.servePage(pages, r)
	}
	return isWaiting
}

func asksForWholePage(r *http1.Request) bool {
	return !isHead(r) && !slices.ContainsFunc(r.Headers, func(f http1.Header) bool {
		return !isUnconditional(f.Name) && !http1.Is(f.Name, "accept-encoding")
	})
}

// refreshPage sends the visitor's request to a worker, while the visitor gets the stale page. The response is stored like any other.
func (x *exchange) refreshPage(pages *cache.Pages, stale *cache.Entry) {
	done := pages.BeginRefresh(stale)
	if done == nil {
		return
	}
	site, client, e := x.site.withoutRules(), x.info.client, x.client.shard.engine
	site.Cache, site.derived.pages, site.derived.refreshesPages = x.site.Cache, pages, true
	keep := func(name []byte) bool { return isUnconditional(name) && !http1.Is(name, "connection") }
	request := rewriteRequest(x.rawReq, "GET", nil, keep)
	go func() { // like a load, it must not hold up the engine's Close
		defer done()
		conn, err := e.sendOwnRequest(site, client, request, refreshTimeout)
		if err == nil {
			_, _ = io.Copy(io.Discard, conn) // after a failure, the page stays stale
			conn.Close()
		}
	}()
}

// storeResponse looks at the headers of a response before the site's rules change them. A peer's worker fills the peer's store.
func (x *exchange) storeResponse(up *upstream, resp *http1.Response, holdsSessionID bool) {
	if holdsSessionID {
		x.page.ticket = cache.Ticket{}
		x.page.end()
	}
	if x.page.changed != 0 && resp.Status < 400 {
		x.site.derived.pages.Purge(x.page.changed)
	}
	if up.target.Kind != balancer.KindWorker {
		return
	}
	mark := getHeader(&resp.Message, headerCache)
	if mark != nil {
		resp.Headers = slices.DeleteFunc(resp.Headers, func(f http1.Header) bool { return http1.Is(f.Name, "meshnode-cache") })
		if x.site.derived.pages != nil { // Next.js behind a start script shows only now
			x.site.derived.pages.Use()
		}
	}
	if x.page.ticket.IsValid() {
		x.beginFill(x.site.derived.pages, resp, mark)
		resp.Headers = append(resp.Headers, x.client.shard.fixed.miss)
	}
}

func (x *exchange) beginFill(pages *cache.Pages, resp *http1.Response, mark []byte) {
	terms, isStorable := findTerms(resp, mark, x.site.Cache)
	if !isStorable && x.page.lead == nil && !x.site.derived.refreshesPages {
		return // the usual way of a dynamic page
	}
	r, s := x.reparseRequest(), x.client.shard
	if r == nil {
		return
	}
	if isStorable && !isHead(r) && !parseCacheControl(r.Headers, "cache-control").has("no-store") {
		terms.Tags = append(terms.Tags, cache.PathTag(findVisiblePath(r)), changeTagOf(r))
		page := cache.Page{Terms: terms, Key: bytes.Clone(s.pageKey(r)), Headers: copyPageHeaders(resp), Prepare: toStored}
		if terms.ShowsAge {
			page.Prepare = keepDate(s.dateHeader(), resp)
		}
		x.page.fill = pages.BeginFill(x.page.ticket, page, r.Headers)
	}
	if x.page.fill != nil {
		return
	}
	if !isStorable && resp.Status < 500 { // the app has withdrawn the page
		pages.Forget(x.page.ticket, pages.Find(x.page.ticket, s.pageKey(r), r.Headers).Key)
	}
	pages.NoteDynamic(r.Path)
	x.page.lead.End(false)
	x.page.lead = nil
}

// findVisiblePath returns the path that visitors see, as it is typed.
func findVisiblePath(r *http1.Request) string {
	path := string(getHeader(&r.Message, headerPrefix)) + string(r.Path)
	if decoded, err := url.PathUnescape(path); err == nil {
		return decoded
	}
	return path
}

// changeTagOf is not the path's own tag, which would also end the caches of Next.js.
func changeTagOf(r *http1.Request) cache.Tag {
	return cache.TagOf("meshnode:changed:" + findVisiblePath(r))
}

func copyPageHeaders(resp *http1.Response) []http1.Header {
	copied, isHopByHop := make([]http1.Header, 0, len(resp.Headers)), resp.HopByHopFilter()
	for _, f := range resp.Headers {
		switch {
		case isHopByHop != nil && isHopByHop(f.Name):
		case http1.Is(f.Name, "x-request-id"), http1.Is(f.Name, "age"):
		case http1.Is(f.Name, "x-nextjs-cache") && string(f.Value) == "MISS":
			copied = append(copied, http1.Header{Name: bytes.Clone(f.Name), Value: []byte("HIT")})
		default:
			copied = append(copied, http1.Header{Name: bytes.Clone(f.Name), Value: bytes.Clone(f.Value)})
		}
	}
	return copied
}

// keepDate is toStored for a page whose age is shown. Its Date stays the one of the response, or else now (RFC 9111, 4).
func keepDate(now http1.Header, resp *http1.Response) func(cache.Response) cache.Response {
	date := http1.Header{Name: []byte("Date"), Value: bytes.Clone(now.Value)}
	if resp.HasDate {
		date.Value = bytes.Clone(getHeader(&resp.Message, "date"))
	}
	return func(r cache.Response) cache.Response {
		r = toStored(r)
		r.Headers = append(r.Headers, date)
		return r
	}
}

// notePageChange remembers the tag of a stored page that a request such as a POST may change (RFC 9111, 4.4).
func (x *exchange) notePageChange(pages *cache.Pages, ticket cache.Ticket) {
	r := x.reparseRequest()
	if r != nil && pages.HasShared(ticket, x.client.shard.pageKey(r)) {
		x.page.changed = changeTagOf(r)
	}
}

// finishPage is called when the whole response has been passed on.
func (x *exchange) finishPage() {
	if x.page.fill != nil {
		x.page.fill.Finish(x.page.lead)
		x.page.fill, x.page.lead = nil, nil
	}
}
