package api

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// sessionProtocol is the Upgrade header of a session request. frames.go has the wire format.
const sessionProtocol = "meshnode-session/1"

const (
	// keepAliveInterval is how often the node checks that a session's client is still connected and authorized.
	keepAliveInterval = 2 * time.Second
	// lingerTimeout limits the wait for the client to read the result. Closing earlier, with unread input, would reset the connection.
	lingerTimeout = 10 * time.Minute
	// finalWriteTimeout is how long a cancelled session may take to send its error.
	finalWriteTimeout = 5 * time.Second
	// sessionStopTimeout limits the wait for cancelled sessions, so that one stuck in the file system cannot block an upgrade.
	sessionStopTimeout = finalWriteTimeout + time.Second
)

// SessionOperation is an endpoint that runs a process for the caller, streaming input and output concurrently with no time limit.
type SessionOperation[In, Out any] struct{ pattern, role, action string }

// WindowSize is the size of a terminal.
type WindowSize struct {
	Columns uint16 `json:"columns"`
	Rows    uint16 `json:"rows"`
}

// Stdio holds a session's streams, on the client or the node. In returns io.EOF only at the end of input, never for a broken connection.
type Stdio struct {
	In       io.Reader // nil = empty
	Out, Err io.Writer
	Resized  <-chan WindowSize
	Started  func() // client only, optional: called once the node accepts, before In is read
}

// Session runs an accepted request. Its context is cancelled when the client disconnects.
type Session[Out any] func(ctx context.Context, stdio Stdio) (Out, error)

// Handle binds the operation to accept. The audit entry is written when accept returns, because a session may outlast the node. accept must
// not acquire resources, since the Session it returns may never run.
func (o SessionOperation[In, Out]) Handle(accept func(ctx context.Context, r Request, in In) (Session[Out], error)) Route {
	route := Operation[In, Session[Out]](o).Handle(accept)
	handler := route.handler
	route.handler = func(ctx context.Context, r Request) (any, error) {
		if r.http.Header.Get("Upgrade") != sessionProtocol {
			return nil, Errorf(CodeInvalid, sameVersion, "the request does not upgrade to %s", sessionProtocol)
		}
		run, err := handler(ctx, r)
		if err != nil {
			return nil, err
		}
		return Session[any](func(ctx context.Context, stdio Stdio) (any, error) { return run.(Session[Out])(ctx, stdio) }), nil
	}
	return route
}

// sessionGroup tracks a Server's sessions, which outlive their HTTP requests.
type sessionGroup struct {
	running gate // enter adds a session, in.Done removes it; enter fails after shutAndWait
	ctx     context.Context
	stop    func()
}

func newSessionGroup() *sessionGroup {
	ctx, cancel := context.WithCancel(context.Background())
	s := &sessionGroup{ctx: ctx}
	s.stop = sync.OnceFunc(func() {
		cancel()
		ended := make(chan struct{})
		go func() {
			s.running.shutAndWait()
			close(ended)
		}()
		select {
		case <-ended:
		case <-time.After(sessionStopTimeout):
		}
	})
	return s
}

// EndSessions rejects new sessions, cancels the open ones, and waits a few seconds for them. Other requests are still served.
func (s *Server) EndSessions() { s.sessions.stop() }

func (s *Server) serveSession(w http.ResponseWriter, r *http.Request, route Route, run Session[any]) {
	if !s.sessions.running.enter() {
		s.fail(w, r, Errorf(CodeUnavailable, "try again", "this node is stopping, or being upgraded"))
		return
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		s.sessions.running.in.Done()
		s.fail(w, r, err)
		return
	}
	ctx := context.WithoutCancel(r.Context())
	go func() {
		defer s.sessions.running.in.Done()
		s.runSession(ctx, conn, buffered, route, run)
	}()
}

func (s *Server) runSession(ctx context.Context, conn net.Conn, buffered io.Reader, route Route, run Session[any]) {
	ctx, cancel := context.WithCancelCause(ctx)
	input, inputWriter := io.Pipe()
	var wg sync.WaitGroup
	defer func() {
		cancel(nil)
		conn.Close()
		wg.Wait()
	}()
	defer context.AfterFunc(s.sessions.ctx, func() { cancel(Errorf(CodeUnavailable, "", "the node has stopped, or was upgraded")) })()
	_ = conn.SetDeadline(time.Time{}) // a dead connection shows up on the first write
	defer context.AfterFunc(ctx, func() { _ = conn.SetWriteDeadline(time.Now().Add(finalWriteTimeout)) })()
	frames, resized := &frameWriter{conn: conn, onError: func() { cancel(nil) }}, make(chan WindowSize, 1)
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+sessionProtocol+"\r\n\r\n")
	wg.Go(func() {
		readInput(buffered, inputWriter, resized)
		cancel(nil)
	})
	wg.Go(func() { _ = repeatUntilError(ctx, func() error { return frames.writeFrame(frameKeepAlive, nil) }) })
	if route.role != rolePeer { // the caller's certificate may be revoked mid-session
		wg.Go(func() { cancel(repeatUntilError(ctx, func() error { return s.access.permit(ctx, route) })) })
	}
	out, err := run(ctx, Stdio{In: input, Out: frameStream{frames, frameStdout}, Err: frameStream{frames, frameStderr}, Resized: resized})
	input.Close()
	if err != nil {
		count(s.metrics, metricErrors)
		_ = frames.writeJSON(frameFailure, toError(cmp.Or(context.Cause(ctx), err))) // a write error cannot be reported anywhere
	} else {
		_ = frames.writeJSON(frameResult, out)
	}
	select {
	case <-ctx.Done():
	case <-time.After(lingerTimeout):
	}
}

func readInput(r io.Reader, inputWriter *io.PipeWriter, resized chan WindowSize) {
	for {
		kind, data, err := readFrame(r)
		var size WindowSize
		switch {
		case err != nil:
			return
		case kind == frameStdin:
			_, _ = inputWriter.Write(data) // a process need not read its input
		case kind == frameStdinEOF:
			inputWriter.Close()
		case kind == frameResize && json.Unmarshal(data, &size) == nil:
			select {
			case <-resized: // drop the stale size
			default:
			}
			resized <- size
		}
	}
}

func repeatUntilError(ctx context.Context, do func() error) error {
	tick := time.NewTicker(keepAliveInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			if err := do(); err != nil {
				return err
			}
		}
	}
}
