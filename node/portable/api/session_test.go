package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/iotest"
)

// acceptEcho starts a session that copies its input to its output. The request's Node field selects other behaviours.
func acceptEcho(_ context.Context, _ Request, in ExecRequest) (Session[ExecResult], error) {
	if in.Node == "refuses" {
		return nil, Errorf(CodeInvalid, "", "refused")
	}
	return func(ctx context.Context, stdio Stdio) (ExecResult, error) {
		switch in.Node {
		case "fails":
			return ExecResult{}, Errorf(CodeFailed, "", "failed")
		case "waits":
			fmt.Fprint(stdio.Out, "waiting")
			<-ctx.Done()
			return ExecResult{}, ctx.Err()
		}
		_, err := io.Copy(stdio.Out, stdio.In)
		return ExecResult{Code: 7}, err
	}, nil
}

func runEcho(ctx context.Context, c *Client, kind string, stdio Stdio) (ExecResult, error) {
	return RunSession(ctx, c, OpExec, SessionRequest[ExecRequest]{Params: []string{"api"}, Body: ExecRequest{Node: kind}, Stdio: stdio})
}

func TestSessionCarriesBytesBothWays(t *testing.T) {
	_, client, _ := serve(t, newFake(), true)
	sent := bytes.Repeat([]byte("\x00\xff\n0123456"), 500_000) // more than all buffers hold
	var got bytes.Buffer
	if result, err := runEcho(t.Context(), client, "", Stdio{In: bytes.NewReader(sent), Out: &got}); err != nil || result.Code != 7 {
		t.Fatal(result, err)
	}
	if !bytes.Equal(got.Bytes(), sent) {
		t.Errorf("%d of %d bytes came back", got.Len(), len(sent))
	}
	for kind, code := range map[string]string{"refuses": CodeInvalid, "fails": CodeFailed} {
		if _, err := runEcho(t.Context(), client, kind, Stdio{In: bytes.NewReader(sent)}); CodeOf(err) != code {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

func TestSessionEndsWithItsServer(t *testing.T) {
	server, client, _ := serve(t, newFake(), true)
	closes := writerFunc(func(b []byte) (int, error) { return len(b), server.Close() })
	if _, err := runEcho(t.Context(), client, "waits", Stdio{Out: closes}); CodeOf(err) != CodeUnavailable {
		t.Errorf("got %v", err)
	}
}

// A failed input stream must not look like EOF, or half a script would run as if it were complete.
func TestBrokenInputIsNoEnd(t *testing.T) {
	input, feed := io.Pipe()
	var frames bytes.Buffer
	broken := false
	sendInput(&frameWriter{conn: &frames}, iotest.ErrReader(io.ErrUnexpectedEOF), func(error) { broken = true })
	readInput(&frames, feed, nil)
	feed.CloseWithError(io.ErrNoProgress) // no effect if the pipe was already closed with EOF
	if _, err := input.Read(make([]byte, 1)); !errors.Is(err, io.ErrNoProgress) || !broken {
		t.Errorf("the process reads %v; the session was ended: %t", err, broken)
	}
}
