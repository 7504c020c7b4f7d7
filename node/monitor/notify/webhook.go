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

	"meshnode/node/api"
)

const (
	maxQueued = 100
	// A message is tried so often, after pauses that double: for four minutes.
	maxAttempts, firstPause = 8, 2 * time.Second
	// maxPause bounds Retry-After.
	maxPause = 5 * time.Minute
	// gapTime keeps to Slack's limit of one message a second.
	gapTime     = time.Second
	requestTime = 10 * time.Second
)

// webhook sends messages one after the other, so that an end never overtakes its beginning.
type webhook struct {
	target  func() (string, error) // empty = there is none
	format  func() string          // empty = by the URL
	isOver  func(ctx context.Context, key string) bool
	untold  map[string]bool // findings whose beginning has not arrived; only run uses it
	client  *http.Client
	queue   chan Change
	lost    atomic.Uint64
	failure atomic.Pointer[string] // of the last attempt
}

func newWebhook(target func() (string, error)) *webhook {
	return &webhook{target: target, isOver: func(context.Context, string) bool { return false }, untold: make(map[string]bool),
		format: func() string { return "" }, queue: make(chan Change, maxQueued), client: &http.Client{Timeout: requestTime,
			Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
			// A redirected POST would become a GET, and look delivered.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

func (w *webhook) enqueue(c Change) {
	select {
	case w.queue <- c:
	default:
		w.lost.Add(1)
	}
}

func (w *webhook) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-w.queue:
			w.deliver(ctx, c)
		}
	}
}

func (w *webhook) deliver(ctx context.Context, c Change) {
	key := c.Finding.Key()
	if c.Event == resolved && w.untold[key] {
		delete(w.untold, key)
		return
	}
	if len(w.untold) >= maxQueued { // their ends were another server's to tell
		clear(w.untold)
	}
	w.untold[key] = w.untold[key] || !c.isEscalation
	for attempt := range maxAttempts {
		if c.Event == started && attempt > 0 && w.isOver(ctx, key) { // an alarm about what is over would only wake somebody
			return
		}
		target, err := w.target()
		if target == "" && err == nil {
			delete(w.untold, key)
			return
		}
		var pause time.Duration
		if err == nil {
			_, pause, err = w.post(ctx, target, c)
		}
		if err == nil {
			w.failure.Store(nil)
			delete(w.untold, key)
			sleep(ctx, gapTime)
			return
		}
		w.failure.Store(new(err.Error()))
		if pause < 0 || attempt == maxAttempts-1 || !sleep(ctx, min(max(pause, firstPause<<attempt), maxPause)) {
			break
		}
	}
	w.lost.Add(1)
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// post makes one attempt. After an error, pause is what the receiver has asked for, and negative if another attempt is useless.
func (w *webhook) post(ctx context.Context, target string, c Change) (got api.WebhookResponse, pause time.Duration, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, nil)
	if err != nil {
		return got, -1, errors.New("its URL is not valid")
	}
	got.Format = cmp.Or(w.format(), detectFormat(request.URL))
	body, err := encodeMessage(got.Format, c, request.Header)
	if err != nil {
		return got, -1, err
	}
	request.Body, request.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	request.Header.Set("User-Agent", "meshnode")
	response, err := w.client.Do(request)
	if err != nil {
		return got, 0, describeFailure(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 200)) // the status decides
	got.Status, got.Body = response.StatusCode, strings.Join(strings.Fields(string(text)), " ")
	switch code := response.StatusCode; {
	case code < 300:
		return got, 0, nil
	case code < 500 && code != http.StatusTooManyRequests && code != http.StatusRequestTimeout:
		pause = -1
	default:
		seconds, _ := strconv.ParseFloat(response.Header.Get("Retry-After"), 64) // without it, the pauses double
		pause = time.Duration(min(max(seconds, 0), maxPause.Seconds()) * float64(time.Second))
	}
	return got, pause, fmt.Errorf("the webhook has responded with status %d", response.StatusCode)
}

// describeFailure leaves out the host, which may be the secret part of the URL.
func describeFailure(err error) error {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return errors.New("the webhook's name cannot be resolved")
	} else if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	} else if os.IsTimeout(err) {
		return fmt.Errorf("the webhook has not responded within %s", requestTime)
	}
	return errors.New("the connection to the webhook has failed, or its certificate is not trusted")
}
