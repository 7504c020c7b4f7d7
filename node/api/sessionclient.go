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

// SessionRequest is one use of a SessionOperation.
type SessionRequest[In any] struct {
	Parts []string // the open parts of the path
	Body  In
	Stdio Stdio
}

// RunSession has the client's node carry out a session, and returns its result. The session ends with ctx. A read of Stdio.In that blocks
// outlasts the call.
func RunSession[In, Out any](ctx context.Context, c *Client, o SessionOperation[In, Out], r SessionRequest[In]) (out Out, err error) {
	if isChange(o.word) && c.change != nil {
		c.change()
	}
	method, path := pathOf(o.pattern, r.Parts)
	conn, err := c.upgrade(ctx, method, path, r.Body)
	attemptOf(ctx).noteAnswer(c, o.word, err)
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
	frames := &frameWriter{to: conn}
	go sendInput(frames, r.Stdio.In, cancel)
	go sendSizes(ctx, frames, r.Stdio.Resized)
	result, err := readOutput(bufio.NewReader(conn), r.Stdio)
	if err != nil {
		return out, cmp.Or(context.Cause(ctx), err)
	}
	return out, json.Unmarshal(result, &out)
}

func (c *Client) upgrade(ctx context.Context, method, path string, in any) (io.ReadWriteCloser, error) {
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

// sendInput calls broken if the input cannot be read: a process must not take a part of it for the whole.
func sendInput(frames *frameWriter, in io.Reader, broken func(error)) {
	for data := make([]byte, maxFrameData); in != nil; {
		n, err := in.Read(data)
		if n > 0 && frames.writeFrame(frameInput, data[:n]) != nil {
			return // the reader of the output learns why
		}
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.EBADF) { // nohup opens the input for writing only
			break
		} else if err != nil {
			broken(fmt.Errorf("read the input: %w", err))
			return
		}
	}
	_ = frames.writeFrame(frameInputEnd, nil)
}

func sendSizes(ctx context.Context, frames *frameWriter, resized <-chan WindowSize) {
	for {
		select {
		case size := <-resized:
			_ = frames.writeJSON(frameResize, size) // as above
		case <-ctx.Done():
			return
		}
	}
}

// readOutput passes the node's frames on, and returns the result.
func readOutput(from io.Reader, stdio Stdio) ([]byte, error) {
	for {
		kind, data, err := readFrame(from)
		switch {
		case err != nil:
			return nil, fmt.Errorf("the connection to the node broke, which ends what it ran: %w", err)
		case kind == frameOutput:
			_, err = stdio.Out.Write(data)
		case kind == frameErrors:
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
