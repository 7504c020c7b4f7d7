package api

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"time"

	"meshnode/store/spec"
)

const (
	// afterHeader carries the ETag of the client's last response. A watchable route waits until its response has a different ETag.
	afterHeader = "Meshnode-After"
	// longPollTimeout limits that wait. It is short so that a hung node or a revoked client certificate is detected quickly.
	longPollTimeout = 5 * time.Second
	// pollInterval is how often the node polls the workers' progress, which is not part of the configuration.
	pollInterval  = 200 * time.Millisecond
	minRetryDelay = 5 * time.Millisecond
)

// Watchable returns the route with long polling enabled. configs signals each change of the configuration.
func (r Route) Watchable(configs func(context.Context) <-chan *spec.Cluster) Route {
	r.configs = configs
	return r
}

// awaitChange returns the first response that is new to the client, or the unchanged one after longPollTimeout or on shutdown.
func (s *Server) awaitChange(ctx context.Context, header http.Header, route Route, r Request) (any, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	configs, timeout := route.configs(ctx), time.After(longPollTimeout)
	for open := true; ; {
		value, err := route.handler(ctx, r)
		if err != nil {
			return nil, err
		}
		text, err := json.Marshal(value)
		if err != nil {
			return nil, fmt.Errorf("write the answer: %w", err)
		}
		etag := fmt.Sprintf(`"%.12x"`, sha256.Sum256(text))
		if header.Set("ETag", etag); etag != r.http.Header.Get(afterHeader) || !open {
			return value, nil
		}
		select {
		case _, open = <-configs:
		case <-time.After(pollInterval):
		case <-timeout:
			return value, nil
		case <-s.closing.Done():
			return value, nil
		}
	}
}

// Watch yields an operation's response, and then each change to it, until ctx is done. It yields errors and continues, because a restarting
// node is soon back. If the node does not support long polling, Watch polls with backoff.
func Watch[In, Out any](ctx context.Context, c *Client, op Operation[In, Out], in In, params ...string) iter.Seq2[Out, error] {
	return func(yield func(Out, error) bool) {
		for etag, delay := "", minRetryDelay; ; {
			reqCtx, cancel := context.WithTimeout(ctx, 2*longPollTimeout)
			response, next, err := askAfter(reqCtx, c, op, in, target{parts: params, after: etag})
			cancel()
			if (err != nil && ctx.Err() != nil) || !yield(response, err) {
				return
			}
			if err != nil && CodeOf(err) == "" {
				c.Close() // network error: drop pooled connections, as a new one may reach another server
			}
			if etag = next; etag != "" {
				continue
			}
			select {
			case <-time.After(delay):
				delay = min(2*delay, pollInterval)
			case <-ctx.Done():
				return
			}
		}
	}
}
