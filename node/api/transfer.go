package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

// errorTrailer holds the error of an answer that had begun.
const errorTrailer = "Meshnode-Error"

// TransferOperation is one whose request and answer are streams of any length. They end when no byte moves for stallTime.
type TransferOperation struct{ pattern, role, word string }

// stallTime leaves room for the quiet phases of a node: the copy of a large database, and the sync of what it has unpacked.
const stallTime = 10 * time.Minute

var errStalled = fmt.Errorf("no data has moved for %.0f minutes", stallTime.Minutes())

// Transfer is one use of a TransferOperation.
type Transfer struct {
	Parts []string              // the open parts of the path
	Query string                // without "?"
	Send  io.Reader             // nil = nothing
	Read  func(io.Reader) error // reads the answer
}

// By returns the operation as answered by f, which reads all of in before it writes to out.
func (o TransferOperation) By(f func(ctx context.Context, r Request, in io.Reader, out io.Writer) error) Route {
	return Route{pattern: o.pattern, role: o.role, word: o.word, transfer: f}
}

// Has reports whether the request's address has a parameter.
func (r Request) Has(name string) bool { return r.http.URL.Query().Has(name) }

// movingStream renews the time limits of a request with each read and write.
type movingStream struct {
	w       http.ResponseWriter
	body    io.Reader
	started bool
}

func (m *movingStream) renew() {
	control := http.NewResponseController(m.w)
	_ = control.SetWriteDeadline(time.Now().Add(stallTime)) // the next write fails too
}

func (m *movingStream) Read(b []byte) (int, error) {
	control := http.NewResponseController(m.w)
	_ = control.SetReadDeadline(time.Now().Add(stallTime))
	defer func() { _ = control.SetReadDeadline(time.Time{}) }() // see readBody
	return m.body.Read(b)
}

func (m *movingStream) Write(b []byte) (int, error) {
	m.renew()
	m.started = true
	return m.w.Write(b)
}

func (s *Server) serveTransfer(w http.ResponseWriter, r *http.Request, route Route, rec *draft) {
	w.Header().Set("Trailer", errorTrailer)
	stream := &movingStream{w: w, body: r.Body}
	err := route.transfer(r.Context(), Request{http: r, record: rec}, stream, stream)
	s.finish(rec, nil, err)
	if stream.renew(); err != nil && !stream.started {
		_, _ = io.Copy(io.Discard, stream) // a client that still sends would see a broken connection, and not the reason
		stream.renew()
		s.fail(w, r, err)
	} else if err != nil {
		if text, err := json.Marshal(toError(err)); err == nil { // without it the answer is only cut short
			w.Header().Set(errorTrailer, string(text))
		}
	}
}

// readerFunc is a function as an io.Reader.
type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// beginTransfer sends the request, and calls stalled if the node takes nothing of it for stallTime. The wait for t.Send does not count.
func (c *Client) beginTransfer(ctx context.Context, o TransferOperation, t Transfer, stalled func()) (*http.Response, error) {
	limit := time.AfterFunc(stallTime, stalled)
	defer limit.Stop()
	var body io.Reader
	if t.Send != nil {
		body = readerFunc(func(b []byte) (int, error) {
			limit.Stop()
			defer limit.Reset(stallTime)
			return t.Send.Read(b)
		})
	}
	method, path := pathOf(o.pattern, t.Parts)
	request, err := http.NewRequestWithContext(ctx, method, "http://node"+path+"?"+t.Query, body)
	if err != nil {
		return nil, fmt.Errorf("make the request: %w", err)
	}
	return c.do(request, c.patient)
}

// Transfer carries out an operation with streams. It returns the node's error also if the answer had begun.
// Only the time in which it waits for the node counts as a stall, so t.Send and t.Read may be slow.
func (c *Client) Transfer(ctx context.Context, o TransferOperation, t Transfer) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := func() { cancel(errStalled) }
	response, err := c.beginTransfer(ctx, o, t, stalled)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body := io.Reader(response.Body)
	answer := readerFunc(func(b []byte) (int, error) {
		defer time.AfterFunc(stallTime, stalled).Stop()
		return body.Read(b)
	})
	err = t.Read(answer)
	_, _ = io.CopyN(io.Discard, answer, maxBody) // the trailer follows the body
	var failed Error
	if json.Unmarshal([]byte(response.Trailer.Get(errorTrailer)), &failed) == nil {
		return &failed
	}
	return err
}
