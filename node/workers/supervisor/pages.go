package supervisor

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"meshnode/node/portable/bundle/trial"
)

// NewPageFetcher returns a function that requests pages from one worker, without the path prefix strip. It is nil if that has ended.
func (s *Supervisor) NewPageFetcher(ctx context.Context, app, slot string, release uint64, strip string) trial.FetchFunc {
	for _, p := range s.listServingWorkers() {
		if p.App == app && strconv.Itoa(p.Slot) == slot && p.Release == release {
			return func(address *url.URL) (int, string, []byte, error) {
				return healthCheck{p}.fetchPage(ctx, *address, strip)
			}
		}
	}
	return nil
}

func (p healthCheck) requestPage(ctx context.Context, address url.URL, strip string) (*http.Response, error) {
	header := http.Header{"User-Agent": {"meshnode-trial"}, "Accept": {"text/html,*/*"}, "X-Forwarded-Proto": {address.Scheme},
		"X-Forwarded-For": {"127.0.0.1"}, "X-Forwarded-Host": {address.Host}}
	address.Scheme, address.Path = "http", strings.TrimPrefix(address.Path, strip)
	transport := &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswer,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return p.dial(ctx) }}
	return transport.RoundTrip((&http.Request{URL: &address, Header: header}).WithContext(ctx))
}

func (p healthCheck) fetchPage(ctx context.Context, address url.URL, strip string) (status int, location string, page []byte, err error) {
	defer p.Checks.Port.Store(0)
	response, err := p.requestPage(ctx, address, strip)
	if err != nil {
		return 0, "", nil, err
	}
	defer response.Body.Close()
	if strings.HasPrefix(cmp.Or(response.Header.Get("Content-Type"), "text/html"), "text/html") {
		page, _ = io.ReadAll(io.LimitReader(response.Body, trial.MaxPageBytes)) // a page may stream without end
	}
	return response.StatusCode, response.Header.Get("Location"), page, nil
}
