package web

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// This file reads from a response whether, for which requests and for how long it may be stored.

// maxSeconds stands for any longer time (RFC 9111, 1.2.2).
const maxSeconds = 1 << 31

// maxVaried bounds the work of a lookup. A page that varies by more headers is not stored.
const maxVaried = 32

// cacheControl has a response's directives by their lower-case names. Of two with one name, the first counts.
type cacheControl map[string]string

func parseCacheControl(headers []http1.Header, header string) cacheControl {
	directives := make(cacheControl)
	for _, directive := range listItems(headers, header) {
		name, value, _ := strings.Cut(directive, "=")
		name = strings.ToLower(strings.TrimSpace(name))
		if !directives.has(name) {
			directives[name] = value
		}
	}
	return directives
}

func (c cacheControl) has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, found := c[name]
		return found
	})
}

// listItems splits the values of a header at the commas outside quotes.
func listItems(headers []http1.Header, name string) (items []string) {
	for _, f := range headers {
		if !http1.Is(f.Name, name) {
			continue
		}
		isQuoted := false
		for item := range strings.FieldsFuncSeq(string(f.Value), func(c rune) bool {
			isQuoted = isQuoted != (c == '"')
			return c == ',' && !isQuoted
		}) {
			if item = strings.TrimSpace(item); item != "" {
				items = append(items, item)
			}
		}
	}
	return items
}

func parseSeconds(text string) (d time.Duration, isValid bool) {
	if text == "" || strings.Trim(text, "0123456789") != "" {
		return 0, false
	}
	seconds, _ := strconv.ParseUint(text, 10, 64) // the largest value, if it overflows
	return time.Duration(min(seconds, maxSeconds)) * time.Second, true
}

// findTerms is false for a response that must not be stored. mark is the value of headerCache, or nil.
func findTerms(resp *http1.Response, mark []byte, obeysHeaders bool) (terms cache.Terms, isStorable bool) {
	if (mark == nil && !(obeysHeaders && hasHeader(resp, "cache-control"))) ||
		!isWholePage(resp) {
		return terms, false
	}
	directives := parseCacheControl(resp.Headers, "cache-control")
	if directives.has("private", "no-store") {
		return terms, false
	}
	if mark != nil {
		terms, isStorable = parseMark(string(mark))
	} else {
		terms, isStorable = readSharedTerms(resp, directives)
	}
	// An app with a list of origins may send no Vary to the others.
	terms.Vary = append(terms.Vary, []byte("origin"))
	for _, name := range listItems(resp.Headers, "vary") {
		name = strings.ToLower(name)
		isListed := slices.ContainsFunc(terms.Vary, func(listed []byte) bool { return string(listed) == name })
		if name == "*" || len(terms.Vary) >= maxVaried {
			return terms, false
		}
		if !isListed && name != "accept-encoding" {
			terms.Vary = append(terms.Vary, []byte(name))
		}
	}
	return terms, isStorable
}

func hasHeader(resp *http1.Response, name string) bool { return getHeader(&resp.Message, name) != nil }

// isWholePage selects the responses that have a known end, and nothing for only one visitor.
func isWholePage(resp *http1.Response) bool {
	if resp.Status != 200 ||
		resp.Body == http1.UntilClose ||
		(resp.Body == http1.FixedLength && resp.Size > cache.MaxBody) {
		return false
	}
	encodings := listItems(resp.Headers, "content-encoding")
	if len(encodings) > 1 || !cache.CanDecode(getHeader(&resp.Message, "content-encoding")) {
		return false
	}
	return !slices.ContainsFunc(resp.Headers, func(f http1.Header) bool {
		isEvents := http1.Is(f.Name, "content-type") && bytes.HasPrefix(f.Value, []byte(eventStreamType))
		return isEvents || http1.Is(f.Name, "set-cookie") || hasDigest(f)
	})
}

// parseMark reads what the preload says of a page of Next.js: "milliseconds;header,header;tag,tag".
func parseMark(mark string) (terms cache.Terms, isValid bool) {
	fields := strings.Split(mark, ";")
	if len(fields) != 3 {
		return terms, false
	}
	milliseconds, err := strconv.ParseUint(fields[0], 10, 41)
	if err != nil {
		return terms, false
	}
	terms.Fresh = time.Duration(milliseconds) * time.Millisecond
	terms.Vary = bytes.Split([]byte(fields[1]), []byte{','})
	terms.EndsWithAnyPurge = fields[2] == "*"
	for text := range strings.FieldsFuncSeq(fields[2], func(c rune) bool { return c == ',' || c == '*' }) {
		tag, err := strconv.ParseUint(text, 16, 64)
		if err != nil {
			return terms, false
		}
		terms.Tags = append(terms.Tags, cache.Tag(tag))
	}
	return terms, true
}

// readSharedTerms goes by s-maxage alone. Apps send max-age also with what only a member may see, and mean the browser.
func readSharedTerms(resp *http1.Response, directives cacheControl) (terms cache.Terms, isStorable bool) {
	lifetime, hasLifetime := parseSeconds(directives["s-maxage"])
	// Next.js sends s-maxage with every prerendered page, also behind a login.
	if !hasLifetime ||
		directives.has("no-cache") ||
		hasHeader(resp, "x-nextjs-cache") ||
		hasHeader(resp, "x-nextjs-prerender") {
		return terms, false
	}
	// What an app forbids a CDN, it hardly allows here (RFC 9213).
	forCDN := parseCacheControl(resp.Headers, "cdn-cache-control")
	if forCDN.has("private", "no-store", "no-cache") {
		return terms, false
	}
	if limit, isValid := parseSeconds(forCDN["max-age"]); isValid {
		lifetime = min(lifetime, limit)
	}
	terms.ShowsAge = true
	if ages := listItems(resp.Headers, "age"); len(ages) > 0 {
		terms.Age, _ = parseSeconds(ages[0]) // an invalid one is ignored (RFC 9111, 5.1)
	}
	date, err := time.Parse(http1.DateLayout, string(getHeader(&resp.Message, "date")))
	if err == nil {
		terms.Age = max(terms.Age, time.Since(date)-time.Second) // a date is rounded down
	}
	terms.Fresh = lifetime - terms.Age
	if !directives.has("must-revalidate", "proxy-revalidate") {
		terms.Stale, _ = parseSeconds(directives["stale-while-revalidate"])
	}
	for _, name := range listItems(resp.Headers, "cache-tag") {
		terms.Tags = append(terms.Tags, cache.TagOf(name))
	}
	return terms, terms.Fresh+terms.Stale > 0
}
