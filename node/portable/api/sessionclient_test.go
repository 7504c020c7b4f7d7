package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSessionKeepsItsStreamsApart(t *testing.T) {
	var wire, out, errs bytes.Buffer
	w := &frameWriter{conn: &wire}
	for _, kind := range []byte{frameStdout, frameKeepAlive, frameStderr, '?', frameResult} {
		_ = w.writeFrame(kind, []byte{kind})
	}
	result, err := copyOutputUntilResult(&wire, Stdio{Out: &out, Err: &errs})
	if got := out.String() + " " + errs.String() + " " + string(result); got != "o e r" || err != nil {
		t.Errorf("got output, errors and result %q, %v", got, err)
	}
	if _, err := copyOutputUntilResult(&wire, Stdio{}); !errors.Is(err, io.EOF) {
		t.Errorf("got %v for a session without a result", err)
	}
}

func TestOnlyTheLatestWindowSizeCounts(t *testing.T) {
	var wire bytes.Buffer
	w, resized := &frameWriter{conn: &wire}, make(chan WindowSize, 1)
	_ = w.writeJSON(frameResize, WindowSize{1, 2})
	_ = w.writeJSON(frameResize, WindowSize{80, 24})
	readInput(&wire, nil, resized)
	close(resized)
	if got := <-resized; got != (WindowSize{80, 24}) {
		t.Errorf("got %v, want 80 by 24", got)
	}
}

func TestIdleSessionEndsWithItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{sessions: newSessionGroup()}
		defer s.EndSessions()
		client, node := net.Pipe()
		ended, begun := false, time.Now()
		go s.runSession(t.Context(), node, node, Route{role: rolePeer}, func(ctx context.Context, _ Stdio) (any, error) {
			<-ctx.Done()
			ended = true
			return nil, nil
		})
		header := make([]byte, 1024)
		if n, err := client.Read(header); err != nil || !strings.HasPrefix(string(header[:n]), "HTTP/1.1 101 ") {
			t.Errorf("got %q, %v, want an upgrade", header[:n], err)
		}
		if kind, _, err := readFrame(client); kind != frameKeepAlive || err != nil || time.Since(begun) != 2*time.Second {
			t.Errorf("got the frame %c after %v, %v, want a sign of life after 2s", kind, time.Since(begun), err)
		}
		_ = client.Close()
		if synctest.Wait(); !ended {
			t.Error("the session outlasts its client")
		}
	})
}
