package web

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"slices"

	"meshnode/balancer/web/http1"
)

// This file lets an app's own login and headers apply to the files of its other releases, which its workers may not have.

// keptRequest is a visitor's request for such a file.
type keptRequest struct {
	site   *Site
	client netip.AddrPort
	raw    []byte
	path   string
}

// consent is the app's word that a visitor may have such a file.
type consent struct {
	headers     []http1.Header // that the app would send with it
	isNeighbour bool           // they are those of another file
}

// Limits of the requests for consent.
const (
	maxAsks = 1024 // visitors for whom they are under way
	// In a rollout, a worker has only its own release's neighbour. Each try hits at least half the time.
	maxNeighbourTries = 16
)

// askAboutKept asks the app, in the visitor's name, for the wanted file. If the app only lacks it, the file's neighbours stand in for it:
// an app that sends one would have sent that file too, and with the same headers. It blocks, and returns nil for a refusal.
func (e *Engine) askAboutKept(r keptRequest, neighbours []string) *consent {
	defer e.asks.Add(-1)
	if e.asks.Add(1) > maxAsks {
		e.stats.unasked.Add(1)
		return nil
	}
	site, path := r.site.withoutRules(), r.path
	site.Cookie, site.derived.cookieName = r.site.Cookie, r.site.derived.cookieName // only the visitor's worker may know their login
	for tries := maxNeighbourTries; ; tries-- {
		resp, _, err := e.askWorker(site, r.client, rewriteRequest(r.raw, "GET", []byte(path), isUnconditional))
		if err != nil || (resp.Status != 200 && resp.Status != 404) {
			return nil
		}
		isPage := bytes.HasPrefix(getHeader(&resp.Message, "content-type"), []byte("text/html")) // for a login, or for any path
		if resp.Status == 200 && !isPage {
			return &consent{headers: slices.DeleteFunc(resp.Headers, isOfOneFile), isNeighbour: path != r.path}
		}
		if len(neighbours) == 0 { // the app serves no files any more
			return &consent{isNeighbour: true}
		}
		if tries == 0 {
			return nil
		}
		path = neighbours[rand.IntN(len(neighbours))] // a fixed order could keep step with the balancer's
		if !slices.Contains(neighbours, r.path) {     // the workers of a release that was just withdrawn have only the file itself
			neighbours = append(slices.Clip(neighbours), r.path)
		}
	}
}

func isUnconditional(name []byte) bool {
	isCondition := len(name) > len("if-") && http1.Is(name[:len("if-")], "if-")
	return !isCondition && !http1.Is(name, "range") && !http1.Is(name, "accept-encoding")
}

func isOfOneFile(f http1.Header) bool {
	return isOfOneResponse(f) ||
		describesBody(f) ||
		hasDigest(f) ||
		http1.Is(f.Name, "etag") ||
		http1.Is(f.Name, "transfer-encoding") ||
		http1.Is(f.Name, "content-disposition") ||
		http1.Is(f.Name, "sourcemap") ||
		http1.Is(f.Name, "set-cookie")
}

// addHeaders gives the app's headers to the response of the file server.
func (c *consent) addHeaders(resp *http1.Response) {
	if resp.Status >= 400 {
		return
	}
	isCaching := func(f http1.Header) bool { return http1.Is(f.Name, "cache-control") }
	// The neighbour's name may have a hash, and this file's none.
	outlastsFile := c.isNeighbour && isImmutable(c.headers) && !isImmutable(resp.Headers)
	if outlastsFile || !slices.ContainsFunc(c.headers, isCaching) {
		c.headers = slices.DeleteFunc(c.headers, isCaching)
	} else {
		resp.Headers = slices.DeleteFunc(resp.Headers, isCaching)
	}
	resp.Headers = append(resp.Headers, c.headers...)
}
