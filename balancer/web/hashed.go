package web

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// This file keeps the hashed files of all releases of a site. It repeats only what two strangers have both got: from a worker, or with
// the app's consent from another release (kept.go).
const (
	// hashedLifetime is how long a login that an app puts before its files without a deploy may go unnoticed.
	hashedLifetime = time.Minute
	// passLifetime is how long a file that cannot be kept is left to the workers.
	passLifetime = 10 * time.Minute
)

// stranger is a client whom no app can know. Its address is reserved for documentation (RFC 5737).
type stranger struct {
	addr    netip.AddrPort
	headers string
}

// listStrangers returns two that differ in all that an app may echo, or decide by.
func listStrangers() [2]stranger {
	return [2]stranger{
		{netip.MustParseAddrPort("192.0.2.1:1"), "User-Agent: meshnode\r\nAccept: */*\r\nX-Request-Id: 0000000000000001\r\n"},
		{netip.MustParseAddrPort("198.51.100.2:2"), "User-Agent: Mozilla/5.0 (compatible; meshnode)\r\nAccept: */*\r\n" +
			"X-Request-Id: 0000000000000002\r\nAccept-Language: de\r\nCookie: stranger=1\r\nReferer: https://stranger.invalid/\r\n"},
	}
}

// findHashed looks for such a file. Without one, it notes the key under which the response could be kept.
func (c *client) findHashed(r *http1.Request, rt *routeResult) {
	holder := rt.site.derived.hashed
	if holder == nil || !hasExtension(r.Path) {
		return
	}
	key := append(c.shard.scratch.storeKey[:0], 'h')
	if rt.secure {
		key[0] = 's'
	}
	key = append(append(append(key, rt.target...), ' '), r.Host...)
	for _, f := range r.Headers {
		if isAboutSite(f.Name) && !http1.Is(f.Name, "host") { // the strangers may repeat it
			key = append(append(append(append(key, '\n'), f.Name...), ':'), f.Value...)
		}
	}
	if rt.sources.mayBeKept {
		key = markAsKept(key, rt.site.derived.tableID)
	}
	c.shard.scratch.storeKey, rt.hashedKey = key, key
	if shelf := holder.Load(); !shelf.IsEmpty() {
		rt.stored, rt.isDue = shelf.Get(key)
	}
}

// markAsKept ties a file of another release to one table. Lifting a guard must end such files at once, and makes a new table.
func markAsKept(key []byte, tableID uint64) []byte {
	return binary.BigEndian.AppendUint64(append(key, '\r'), tableID)
}

func hasExtension(path []byte) bool {
	const longest = len(".woff2")
	return bytes.IndexByte(path[max(len(path)-longest, 0):], '.') >= 0
}

// mayKeepResponse reports whether a response is declared to be the same for ever, and its name agrees.
func (x *exchange) mayKeepResponse(up *upstream, resp *http1.Response) bool {
	if x.info.hashedKey == nil || resp.Status != 200 || !isImmutable(resp.Headers) {
		return false
	}
	isKept := x.info.sources.mayBeKept && x.info.sources.consent != nil
	if up.target.Kind == kindFiles && !isKept {
		return false
	}
	target, _, _ := bytes.Cut(x.info.hashedKey[1:], []byte{' '})
	path, _, _ := bytes.Cut(target, []byte{'?'})
	return x.client.shard.engine.opts.IsHashed(string(path))
}

func isImmutable(headers []http1.Header) (immutable bool) {
	for _, f := range headers {
		if !http1.Is(f.Name, "cache-control") {
			continue
		}
		for directive := range bytes.SplitSeq(f.Value, []byte{','}) {
			name, _, _ := bytes.Cut(bytes.TrimSpace(directive), []byte{'='})
			if http1.Is(name, "private") || http1.Is(name, "no-store") || http1.Is(name, "no-cache") {
				return false
			}
			immutable = immutable || http1.Is(name, "immutable")
		}
	}
	return immutable
}

// loadHashed has the strangers ask for the exchange's file, unless the shelf knows the result.
func (x *exchange) loadHashed(isDue bool) {
	shelf, e := x.site.derived.hashed.Load(), x.client.shard.engine
	if shelf == nil || x.rawReq == nil {
		return
	}
	known, isDueNow := shelf.Get(x.info.hashedKey)
	if known != nil && !isDue && !isDueNow {
		return
	}
	var edits *HeaderEdits
	if x.info.rules != nil {
		edits = x.info.rules.RequestHeaders
	}
	site := x.site.withoutRules()
	if x.info.sources.mayBeKept {
		site.Files = x.site.Files
	}
	request := rewriteRequest(x.rawReq, "", nil, func(name []byte) bool { return isAboutSite(name) && !edits.isAdded(name) })
	shelf.Load(string(x.info.hashedKey), func(version string) (cache.Response, error) {
		return e.askStrangers(site, request, edits, version)
	})
}

// isAboutSite selects the headers that say where a request goes, as opposed to who has sent it. Origin is among them, because an app with
// a list of origins may send no Vary to the others.
func isAboutSite(name []byte) bool {
	return http1.Is(name, "host") || http1.Is(name, "x-forwarded-host") || http1.Is(name, "x-forwarded-proto") ||
		http1.Is(name, "x-forwarded-port") || http1.Is(name, "x-forwarded-prefix") || http1.Is(name, "origin")
}

// askStrangers needs request without its method. It fetches the body only if the first stranger's headers are new.
func (e *Engine) askStrangers(site *Site, request []byte, edits *HeaderEdits, version string) (cache.Response, error) {
	ask := func(who stranger, method string) (*http1.Response, []byte, error) {
		addr := who.addr.Addr().String()
		b := slices.Concat([]byte(method), request)
		from := len(b)
		b = append(b, headerFor+": "+addr+"\r\n"+headerRealIP+": "+addr+"\r\n"+who.headers...)
		if edits != nil {
			b = edits.appendLines(edits.removeLines(b, from))
		}
		return e.askWorker(site, who.addr, b)
	}
	strangers, pass := listStrangers(), cache.Response{Lifetime: passLifetime}
	head, _, err := ask(strangers[1], "HEAD")
	if err != nil || head.Status >= 500 {
		return cache.Response{}, errNoResponse
	}
	if !isPublic(head) {
		return pass, nil
	}
	headVersion := describeResponse(head, head.DeclaredSize)
	if headVersion == version {
		return cache.Response{IsUnchanged: true, Lifetime: hashedLifetime}, nil
	}
	again, _, againErr := ask(strangers[1], "HEAD") // shows a header that counts a client's requests, as that of a rate limit
	resp, body, err := ask(strangers[0], "GET")
	if againErr != nil || err != nil || resp.Status >= 500 {
		return cache.Response{}, errNoResponse
	}
	if body == nil ||
		!isPublic(resp) ||
		!isAlike(head, resp) ||
		!isAlike(head, again) {
		return pass, nil
	}
	return toStored(cache.Response{Headers: resp.Headers, Body: body, Version: headVersion, Lifetime: hashedLifetime}), nil
}

// isPublic reports whether a response is a whole file that is the same for everybody, by its own word.
func isPublic(resp *http1.Response) bool {
	return resp.Status == 200 && isImmutable(resp.Headers) && !slices.ContainsFunc(resp.Headers, func(f http1.Header) bool {
		isPage := http1.Is(f.Name, "content-type") && bytes.HasPrefix(f.Value, []byte("text/html"))
		varies := http1.Is(f.Name, "vary") && !http1.Is(f.Value, "accept-encoding")
		return isPage ||
			varies ||
			http1.Is(f.Name, "set-cookie") ||
			http1.Is(f.Name, "content-encoding")
	})
}

// isAlike leaves out what may differ between two servers, whose copies of a file have their own times.
func isAlike(head, get *http1.Response) bool {
	list := func(resp *http1.Response) []http1.Header {
		return slices.DeleteFunc(slices.Clone(resp.Headers), func(f http1.Header) bool {
			return isOfOneResponse(f) ||
				http1.Is(f.Name, "etag") ||
				http1.Is(f.Name, "last-modified") ||
				http1.Is(f.Name, "vary")
		})
	}
	return slices.EqualFunc(list(head), list(get), func(a, b http1.Header) bool {
		return bytes.EqualFold(a.Name, b.Name) && bytes.Equal(a.Value, b.Value)
	})
}

func describeResponse(resp *http1.Response, size int64) string {
	described := http1.Response{Status: resp.Status, DeclaredSize: size,
		Message: http1.Message{Headers: slices.DeleteFunc(slices.Clone(resp.Headers), isOfOneResponse)}}
	return string(described.Append(nil, 1, false, noExtraHeaders))
}
