package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

// errorTrailer carries an error that occurs after the response has started.
const errorTrailer = "Meshnode-Error"

// TransferOperation is an endpoint whose request and response are streams of any length. It fails if no data moves for stallTimeout.
type TransferOperation struct{ pattern, role, action string }

// stallTimeout is long because a node sends nothing while it copies a large database or syncs unpacked files.
const stallTimeout = 10 * time.Minute

var errStalled = fmt.Errorf("no data has moved for %.0f minutes", stallTimeout.Minutes())

// Transfer holds the arguments of a TransferOperation call.
type Transfer struct {
	Params []string              // path parameters, in order
	Query  string                // without "?"
	Send   io.Reader             // request body; may be nil
	Read   func(io.Reader) error // consumes the response body
}

// Handle binds the operation to f, which must read all of in before it writes to out.
func (op TransferOperation) Handle(f func(ctx context.Context, r Request, in io.Reader, out io.Writer) error) Route {
	return Route{pattern: op.pattern, role: op.role, action: op.action, transfer: f}
}

// HasQuery reports whether the request's URL has the named query parameter.
func (r Request) HasQuery(name string) bool { return r.http.URL.Query().Has(name) }

// Query returns the value of a parameter in the request's URL, or "".
func (r Request) Query(name string) string { return r.http.URL.Query().Get(name) }

type deadlineStream struct {
	w       http.ResponseWriter
	body    io.Reader
	started bool
}

func (s *deadlineStream) extendWriteDeadline() {
	rc := http.NewResponseController(s.w)
	_ = rc.SetWriteDeadline(time.Now().Add(stallTimeout)) // on error, the next write fails too
}

func (s *deadlineStream) Read(b []byte) (int, error) {
	rc := http.NewResponseController(s.w)
	_ = rc.SetReadDeadline(time.Now().Add(stallTimeout))
	defer func() { _ = rc.SetReadDeadline(time.Time{}) }() // an expired deadline would cancel the request's context
	return s.body.Read(b)
}

func (s *deadlineStream) Write(b []byte) (int, error) {
	s.extendWriteDeadline()
	s.started = true
	return s.w.Write(b)
}

// serveTransfer runs the handler and writes the audit entry. An error is sent as the response, or as a trailer once output has started.
func (s *Server) serveTransfer(w http.ResponseWriter, r *http.Request, route Route, audit *draft) {
	w.Header().Set("Trailer", errorTrailer)
	stream := &deadlineStream{w: w, body: r.Body}
	err := route.transfer(r.Context(), Request{http: r, audit: audit}, stream, stream)
	s.finish(audit, nil, err)
	if stream.extendWriteDeadline(); err != nil && !stream.started {
		_, _ = io.Copy(io.Discard, stream) // or a client that is still sending would see a broken connection, not the error
		stream.extendWriteDeadline()
		s.fail(w, r, err)
	} else if err != nil {
		if text, err := json.Marshal(toError(err)); err == nil { // otherwise the response is just truncated
			w.Header().Set(errorTrailer, string(text))
		}
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// beginTransfer sends the request, and calls onStall if the node accepts no data for stallTimeout. Time blocked on t.Send does not count.
func (c *Client) beginTransfer(ctx context.Context, op TransferOperation, t Transfer, onStall func()) (*http.Response, error) {
	timer := time.AfterFunc(stallTimeout, onStall)
	defer timer.Stop()
	var body io.Reader
	if t.Send != nil {
		body = readerFunc(func(b []byte) (int, error) {
			timer.Stop()
			defer timer.Reset(stallTimeout)
			return t.Send.Read(b)
		})
	}
	method, path := expandPattern(op.pattern, t.Params)
	request, err := http.NewRequestWithContext(ctx, method, "http://node"+path+"?"+t.Query, body)
	if err != nil {
		return nil, fmt.Errorf("make the request: %w", err)
	}
	// c.patient is the HTTP client for responses that may wait for a slow disk.
	return c.do(request, c.patient)
}

// Transfer calls a streaming operation. It returns the node's error even if the response had already started. Only time spent waiting for
// the node counts as a stall, so t.Send and t.Read may be slow.
func (c *Client) Transfer(ctx context.Context, op TransferOperation, t Transfer) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	onStall := func() { cancel(errStalled) }
	response, err := c.beginTransfer(ctx, op, t, onStall)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body := io.Reader(response.Body)
	timedBody := readerFunc(func(b []byte) (int, error) {
		defer time.AfterFunc(stallTimeout, onStall).Stop()
		return body.Read(b)
	})
	err = t.Read(timedBody)
	_, _ = io.CopyN(io.Discard, timedBody, maxBody) // the trailer follows the body
	var nodeErr Error
	if json.Unmarshal([]byte(response.Trailer.Get(errorTrailer)), &nodeErr) == nil {
		return &nodeErr
	}
	return err
}
