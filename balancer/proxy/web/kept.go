package web

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"slices"

	"meshnode/balancer/proxy/web/http1"
)

// This file lets an app's own login and headers apply to the files of its other releases, which its workers may not have.

// keptRequest is a visitor's request for such a file.
type keptRequest struct {
	site   *Site
	client netip.AddrPort
	raw    []byte
	path   string
}

// Limits of the requests for consent.
const (
	maxAsks = 1024 // visitors for whom they are under way
	// In a rollout, a worker has only its own release's neighbour. Each try hits at least half the time.
	maxNeighbourTries = 16
)

// askAboutKept asks the app, in the visitor's name, for the wanted file. If the app only lacks it, the file's neighbours stand in for it:
// an app that sends one would have sent that file too, and with the same headers. It blocks.
func (e *Engine) askAboutKept(r keptRequest, neighbours []string) (headers []http1.Header, isAllowed bool) {
	defer e.asks.Add(-1)
	if e.asks.Add(1) > maxAsks {
		e.stats.unasked.Add(1)
		return nil, false
	}
	site, path, tries := r.site.withoutRules(), r.path, min(len(neighbours), 1)
	site.Cookie, site.derived.cookieName = r.site.Cookie, r.site.derived.cookieName // only the visitor's worker may know their login
	if len(neighbours) > 1 {
		tries = maxNeighbourTries
	}
	for ; ; tries-- {
		resp, _, err := e.askWorker(site, r.client, rewriteRequest(r.raw, "GET", []byte(path), isUnconditional))
		if err != nil || resp.Status != 200 && resp.Status != 404 {
			return nil, false
		}
		isPage := bytes.HasPrefix(getHeader(&resp.Message, "content-type"), []byte("text/html")) // for a login, or for any path
		if resp.Status == 200 && !isPage {
			return slices.DeleteFunc(resp.Headers, isOfOneFile), true
		}
		if tries == 0 {
			return nil, len(neighbours) == 0
		}
		path = neighbours[rand.IntN(len(neighbours))] // a fixed order could keep step with the balancer's
	}
}

func isUnconditional(name []byte) bool {
	isCondition := len(name) > len("if-") && http1.Is(name[:len("if-")], "if-")
	return !isCondition && !http1.Is(name, "range") && !http1.Is(name, "accept-encoding")
}

func isOfOneFile(f http1.Header) bool {
	return isOfOneResponse(f) || describesBody(f) || hasDigest(f) || http1.Is(f.Name, "etag") || http1.Is(f.Name, "transfer-encoding") ||
		http1.Is(f.Name, "content-disposition") || http1.Is(f.Name, "sourcemap") || http1.Is(f.Name, "set-cookie")
}

// addAppHeaders gives the response of the file server what askAboutKept has returned.
func addAppHeaders(resp *http1.Response, headers []http1.Header) {
	if resp.Status >= 400 {
		return
	}
	// The neighbour's name may have a hash, and this file's none.
	isCaching := func(f http1.Header) bool { return http1.Is(f.Name, "cache-control") }
	keepsCaching := isImmutable(headers) && !isImmutable(resp.Headers) || !slices.ContainsFunc(headers, isCaching)
	if keepsCaching {
		headers = slices.DeleteFunc(headers, isCaching)
	} else {
		resp.Headers = slices.DeleteFunc(resp.Headers, isCaching)
	}
	resp.Headers = append(resp.Headers, headers...)
}
