package notify

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"meshnode/node/portable/api"
)

const (
	maxQueued = 100
	// The backoff doubles after each attempt, so retries span about four minutes.
	maxAttempts, initialBackoff = 8, 2 * time.Second
	maxRetryAfter               = 5 * time.Minute
	// sendInterval respects Slack's limit of one message per second.
	sendInterval   = time.Second
	requestTimeout = 10 * time.Second
)

// webhook posts messages about findings (status warnings) one at a time, so that "resolved" never overtakes "started".
type webhook struct {
	target      func() (string, error) // returns the URL, or "" if none is set
	format      func() string          // "" means detect from the URL
	isResolved  func(ctx context.Context, key string) bool
	undelivered map[string]bool // findings whose start was not delivered; used only by run
	client      *http.Client
	queue       chan Change
	lost        atomic.Uint64
	lastError   atomic.Pointer[string] // nil after a success
}

func newWebhook(target func() (string, error)) *webhook {
	return &webhook{target: target, isResolved: func(context.Context, string) bool { return false }, undelivered: make(map[string]bool),
		format: func() string { return "" }, queue: make(chan Change, maxQueued), client: &http.Client{Timeout: requestTimeout,
			Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
			// A redirected POST would become a GET, and look delivered.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

func (w *webhook) enqueue(c Change) (isQueued bool) {
	select {
	case w.queue <- c:
		return true
	default:
		w.lost.Add(1)
		return false
	}
}

func (w *webhook) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-w.queue:
			w.sendWithRetries(ctx, c)
			if ctx.Err() == nil {
				c.markDone()
			}
		}
	}
}

func (w *webhook) sendWithRetries(ctx context.Context, c Change) {
	key := c.Finding.Key()
	if c.Event == eventResolved && w.undelivered[key] {
		delete(w.undelivered, key)
		return
	}
	if len(w.undelivered) >= maxQueued { // stale entries, left when another server reported the resolution
		clear(w.undelivered)
	}
	w.undelivered[key] = w.undelivered[key] || !c.isEscalation
	for attempt := range maxAttempts {
		if c.Event == eventStarted && attempt > 0 && w.isResolved(ctx, key) { // do not alert about a problem that is over
			return
		}
		target, err := w.target()
		if target == "" && err == nil {
			delete(w.undelivered, key)
			return
		}
		var retryAfter time.Duration
		if err == nil {
			_, retryAfter, err = w.postOnce(ctx, target, c)
		}
		if err == nil {
			w.lastError.Store(nil)
			delete(w.undelivered, key)
			c.markDone() // before the pause, in which the node may stop
			sleepContext(ctx, sendInterval)
			return
		}
		w.lastError.Store(new(err.Error()))
		if retryAfter < 0 || attempt == maxAttempts-1 || !sleepContext(ctx, min(max(retryAfter, initialBackoff<<attempt), maxRetryAfter)) {
			break
		}
	}
	w.lost.Add(1)
}

func sleepContext(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// postOnce makes one attempt. After an error, retryAfter is the delay requested by the receiver, or negative if retrying is pointless.
func (w *webhook) postOnce(ctx context.Context, target string, c Change) (out api.WebhookResponse, retryAfter time.Duration, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, nil)
	if err != nil {
		return out, -1, errors.New("its URL is not valid")
	}
	out.Format = cmp.Or(w.format(), detectFormat(request.URL))
	body, err := encodeMessage(out.Format, c, request.Header)
	if err != nil {
		return out, -1, err
	}
	request.Body, request.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	request.Header.Set("User-Agent", "meshnode")
	response, err := w.client.Do(request)
	if err != nil {
		return out, 0, describeFailure(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 200)) // only the status code determines success
	out.Status, out.Body = response.StatusCode, strings.Join(strings.Fields(string(text)), " ")
	switch code := response.StatusCode; {
	case code < 300:
		return out, 0, nil
	case code < 500 && code != http.StatusTooManyRequests && code != http.StatusRequestTimeout:
		retryAfter = -1
	default:
		seconds, _ := strconv.ParseFloat(response.Header.Get("Retry-After"), 64) // if absent, the backoff applies
		retryAfter = time.Duration(min(max(seconds, 0), maxRetryAfter.Seconds()) * float64(time.Second))
	}
	return out, retryAfter, fmt.Errorf("the webhook has responded with status %d", response.StatusCode)
}

// describeFailure returns an error that omits the host, which may be the secret part of the URL.
func describeFailure(err error) error {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return errors.New("the webhook's name cannot be resolved")
	} else if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	} else if os.IsTimeout(err) {
		return fmt.Errorf("the webhook has not responded within %s", requestTimeout)
	}
	return errors.New("the connection to the webhook has failed, or its certificate is not trusted")
}
