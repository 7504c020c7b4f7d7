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
	// afterHeader holds the ETag of the answer that a client has. A route that can be watched answers when it has another one.
	afterHeader = "Meshnode-After"
	// holdTime is how long the node holds a request at most. It is short, so that a client notices a node that hangs, and the node a
	// certificate that was revoked.
	holdTime = 5 * time.Second
	// sampleEvery is how often the node asks for the workers' progress, which is no part of the configuration.
	sampleEvery = 200 * time.Millisecond
	// firstRetry doubles up to sampleEvery.
	firstRetry = 5 * time.Millisecond
)

// Watchable is the route that can hold a request until its answer changes. configs signals each change of the configuration.
func (r Route) Watchable(configs func(context.Context) <-chan *spec.Cluster) Route {
	r.configs = configs
	return r
}

// awaitChange returns the first answer that the client does not have yet, or the same one after holdTime or when the server closes.
func (s *Server) awaitChange(ctx context.Context, header http.Header, route Route, r Request) (any, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	configs, limit := route.configs(ctx), time.After(holdTime)
	for open := true; ; {
		value, err := route.answer(ctx, r)
		if err != nil {
			return nil, err
		}
		text, err := json.Marshal(value)
		if err != nil {
			return nil, fmt.Errorf("write the answer: %w", err)
		}
		tag := fmt.Sprintf(`"%.12x"`, sha256.Sum256(text))
		if header.Set("ETag", tag); tag != r.http.Header.Get(afterHeader) || !open {
			return value, nil
		}
		select {
		case _, open = <-configs:
		case <-time.After(sampleEvery):
		case <-limit:
			return value, nil
		case <-s.closing.Done():
			return value, nil
		}
	}
}

// Watch yields an operation's answer, and then each change of it, until ctx ends. It yields errors too and goes on, because a node
// that restarts is back in a moment. Where the node cannot hold a request, as one of an older version, it asks again after a pause.
func Watch[In, Out any](ctx context.Context, c *Client, o Operation[In, Out], in In, parts ...string) iter.Seq2[Out, error] {
	return func(yield func(Out, error) bool) {
		for tag, pause := "", firstRetry; ; {
			asked, cancel := context.WithTimeout(ctx, 2*holdTime)
			answer, next, err := askAfter(asked, c, o, in, target{parts: parts, after: tag})
			cancel()
			if err != nil && ctx.Err() != nil || !yield(answer, err) {
				return
			}
			if err != nil && CodeOf(err) == "" {
				c.Close() // the other connections lead to the same server, and a new one may reach another
			}
			if tag = next; tag != "" {
				continue
			}
			select {
			case <-time.After(pause):
				pause = min(2*pause, sampleEvery)
			case <-ctx.Done():
				return
			}
		}
	}
}
