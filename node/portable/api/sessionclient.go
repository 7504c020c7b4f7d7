package api

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"syscall"
)

// SessionRequest holds the arguments of a SessionOperation call.
type SessionRequest[In any] struct {
	Params []string // path parameters, in order
	Body   In
	Stdio  Stdio
}

// RunSession runs a process on the client's node, connected to r.Stdio, and returns its result. Cancelling ctx ends the session. A blocked
// read of Stdio.In outlives the call. Mutating operations first call the hook c.change; the outcome is tracked for the audit log.
func RunSession[In, Out any](ctx context.Context, c *Client, op SessionOperation[In, Out], r SessionRequest[In]) (out Out, err error) {
	if isChange(op.action) && c.change != nil {
		c.change()
	}
	method, path := expandPattern(op.pattern, r.Params)
	conn, err := c.openSession(ctx, method, path, r.Body)
	attemptFrom(ctx).recordResponse(c, op.action, err)
	if err != nil {
		return out, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer conn.Close()
	context.AfterFunc(ctx, func() { conn.Close() })
	if r.Stdio.Started != nil {
		r.Stdio.Started()
	}
	frames := &frameWriter{conn: conn}
	go sendInput(frames, r.Stdio.In, cancel)
	go sendResizes(ctx, frames, r.Stdio.Resized)
	result, err := copyOutputUntilResult(bufio.NewReader(conn), r.Stdio)
	if err != nil {
		return out, cmp.Or(context.Cause(ctx), err)
	}
	return out, json.Unmarshal(result, &out)
}

func (c *Client) openSession(ctx context.Context, method, path string, in any) (io.ReadWriteCloser, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return nil, fmt.Errorf("write the request: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("make the request: %w", err)
	}
	request.Header.Set("Connection", "Upgrade")
	request.Header.Set("Upgrade", sessionProtocol)
	response, err := c.do(request, c.http)
	if err != nil {
		return nil, err
	}
	conn, ok := response.Body.(io.ReadWriteCloser)
	if !ok {
		response.Body.Close()
		return nil, Errorf(CodeFailed, sameVersion, "the node has answered %s, and opened no session", response.Status)
	}
	return conn, nil
}

// sendInput streams in to the node. On a read error it calls abort, so that the process does not take truncated input as complete.
func sendInput(frames *frameWriter, in io.Reader, abort func(error)) {
	for data := make([]byte, maxFrameBytes); in != nil; {
		n, err := in.Read(data)
		if n > 0 && frames.writeFrame(frameStdin, data[:n]) != nil {
			return // copyOutputUntilResult reports the broken connection
		}
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.EBADF) { // nohup opens the input for writing only
			break
		} else if err != nil {
			abort(fmt.Errorf("read the input: %w", err))
			return
		}
	}
	_ = frames.writeFrame(frameStdinEOF, nil)
}

func sendResizes(ctx context.Context, frames *frameWriter, resized <-chan WindowSize) {
	for {
		select {
		case size := <-resized:
			_ = frames.writeJSON(frameResize, size) // copyOutputUntilResult reports a broken connection
		case <-ctx.Done():
			return
		}
	}
}

func copyOutputUntilResult(r io.Reader, stdio Stdio) ([]byte, error) {
	for {
		kind, data, err := readFrame(r)
		switch {
		case err != nil:
			return nil, fmt.Errorf("the connection to the node broke, which ends what it ran: %w", err)
		case kind == frameStdout:
			_, err = stdio.Out.Write(data)
		case kind == frameStderr:
			_, err = stdio.Err.Write(data)
		case kind == frameResult:
			return data, nil
		case kind == frameFailure:
			var failure Error
			return nil, cmp.Or[error](json.Unmarshal(data, &failure), &failure)
		}
		if err != nil {
			return nil, fmt.Errorf("write the output: %w", err)
		}
	}
}
