package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"
)

const maxAnswer = 64 << 20 // a full cluster's workers fit many times over

// Client asks one node: see Ask and Watch. Requests block until the answer is there or ctx ends. A node's refusal is an *Error; any other
// error means that the node was not reached or broke off.
type Client struct {
	// Remote says that this program runs on another machine than the node. The node cannot tell that of a caller who comes by SSH.
	Remote bool
	// Operator, like alice@laptop, tells apart the people who share an account on the server.
	Operator string
	// Remedies, if set, rewrites the commands that a server recommends to those that work on this machine.
	Remedies *strings.Replacer

	http    *http.Client
	patient *http.Client // for transfers, whose answer may wait for a slow disk
	uploads *http.Client // for chunks, which may wait in the buffers of ssh behind others
	change  func()
}

// NewClient returns a client that reaches its node through dial, which is called for every new connection. Close the
// client when it is not needed any more.
func NewClient(dial func(ctx context.Context) (net.Conn, error)) *Client {
	c := &Client{http: &http.Client{
		Transport: &http.Transport{
			DialContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
			MaxIdleConnsPerHost: 16, // a verb follows several apps at a time
			IdleConnTimeout:     30 * time.Second,
			DisableCompression:  true,
			// A node that is stopped still accepts on its socket.
			ResponseHeaderTimeout: answerTime + 5*time.Second,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	c.patient = &http.Client{CheckRedirect: c.http.CheckRedirect, Transport: &http.Transport{ResponseHeaderTimeout: stallTimeout,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }, DisableKeepAlives: true,
		DisableCompression: true}}
	c.uploads = &http.Client{CheckRedirect: c.http.CheckRedirect, Transport: &http.Transport{ResponseHeaderTimeout: stallTimeout,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }, MaxIdleConnsPerHost: 16,
		IdleConnTimeout: 30 * time.Second, DisableCompression: true}}
	return c
}

// BeforeChange has f called before everything that the client asks for and that changes something. It is set before the client is used.
func (c *Client) BeforeChange(f func()) { c.change = f }

// Close closes the idle connections.
func (c *Client) Close() {
	c.http.CloseIdleConnections()
	c.uploads.CloseIdleConnections()
}

// Ask has an operation carried out by the client's node; parts are the open parts of its path, in their order.
func Ask[In, Out any](ctx context.Context, c *Client, o Operation[In, Out], in In, parts ...string) (answer Out, err error) {
	answer, _, err = askAfter(ctx, c, o, in, target{parts: parts})
	return answer, err
}

// target is what a request asks about.
type target struct {
	parts []string // the open parts of the path
	after string   // see afterHeader
}

// askAfter is Ask that also returns the answer's ETag.
func askAfter[In, Out any](ctx context.Context, c *Client, o Operation[In, Out], in In, to target) (answer Out, tag string, err error) {
	defer func() { c.adaptRemedies(answer, err) }()
	method, path := expandPattern(o.pattern, to.parts)
	if isChange(o.action) && c.change != nil {
		c.change()
	}
	if scope, ok := any(in).(Scope); ok {
		attemptFrom(ctx).recordApps(scope.Apps)
	}
	var body []byte
	switch v := any(in).(type) {
	case None:
	case interface{ values() url.Values }:
		path += "?" + v.values().Encode()
	case Command:
		body = v
	case Blob:
		body = v
	default:
		if body, err = json.Marshal(in); err != nil {
			return answer, "", fmt.Errorf("write the request: %w", err)
		}
	}
	response, err := c.send(ctx, method, path, body, to.after)
	attemptFrom(ctx).recordResponse(c, o.action, err)
	if err != nil {
		return answer, "", err
	}
	defer response.Body.Close()
	if answer, err = readAnswer[Out](response); err != nil {
		return answer, "", err
	}
	return answer, response.Header.Get("ETag"), nil
}

// readAnswer decodes the body of a successful response.
func readAnswer[Out any](response *http.Response) (answer Out, err error) {
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	switch {
	case err != nil:
		return answer, fmt.Errorf("read the node's answer: %w", err)
	case len(text) > maxAnswer:
		return answer, fmt.Errorf("read the node's answer: it is larger than %d bytes", maxAnswer)
	case response.StatusCode == http.StatusNoContent:
		return answer, nil
	}
	if to, ok := any(&answer).(*Blob); ok {
		*to = text
		return answer, nil
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return answer, fmt.Errorf("read the node's answer: %w", err)
	}
	return answer, nil
}

// send returns a response whose status is a success; the caller closes its body.
func (c *Client) send(ctx context.Context, method, path string, body []byte, after string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("make the request: %w", err)
	}
	if after != "" {
		request.Header.Set(afterHeader, after)
	}
	if strings.HasPrefix(path, "/v1/chunks") && len(body) > 1<<10 { // the empty question that begins a deploy finds a node that hangs
		return c.do(request, c.uploads)
	}
	return c.do(request, c.http)
}

// do is send for a request that is made.
func (c *Client) do(request *http.Request, via *http.Client) (*http.Response, error) {
	ctx, method, path := request.Context(), request.Method, request.URL.Path
	attemptFrom(ctx).setHeader(request.Header)
	if c.Operator != "" {
		request.Header.Set(operatorHeader, url.PathEscape(c.Operator))
	}
	response, err := via.Do(request)
	if err != nil {
		var wrapped *url.Error
		if errors.As(err, &wrapped) {
			err = wrapped.Err // its text is the made-up address
		}
		return nil, lostError(ctx, err, method != http.MethodGet && !strings.HasPrefix(path, "/peer/"))
	}
	if response.StatusCode < 300 {
		return response, nil
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxBody))
	var e Error
	if err != nil || json.Unmarshal(text, &e) != nil || e.Code == "" {
		return nil, Errorf(CodeFailed, "is another program answering on this address?", "not a meshnode response (%s)", response.Status)
	}
	return nil, &e
}

// lostError says in plain words why no answer came.
func lostError(ctx context.Context, err error, change bool) error {
	var slow net.Error
	switch {
	case ctx.Err() == nil && errors.As(err, &slow) && slow.Timeout():
		return fmt.Errorf("the node does not answer: %w", err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		if change {
			return fmt.Errorf("the node broke off without an answer, and what was asked for may or may not have been done: %w", err)
		}
		return fmt.Errorf("the node broke off without an answer: %w", err)
	default:
		return fmt.Errorf("ask the node: %w", err)
	}
}

// ReadLines calls emit for every log line that the query asks for, until there is no more, ctx ends or emit fails; it returns emit's
// error as it is.
func (c *Client) ReadLines(ctx context.Context, o LineOperation, query LogQuery, emit func(LogLine) error) error {
	method, path := expandPattern(o.pattern, nil)
	response, err := c.send(ctx, method, path+"?"+query.values().Encode(), nil, "")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return readLines(response.Body, emit)
}
