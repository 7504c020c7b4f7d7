package connect

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/hashicorp/yamux"
)

func TestRelayLastsAsLongAsItsNode(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	gone, ended, dialed := errors.New("gone"), make(chan error, 1), false
	go func() {
		ended <- ServeRelay(t.Context(), far, far, func(context.Context) (net.Conn, error) {
			if dialed {
				return nil, gone
			}
			dialed = true
			relay, node := net.Pipe()
			go func() { _, _ = io.CopyN(node, node, 1); node.Close() }()
			return relay, nil
		})
	}()
	_, err := io.ReadFull(near, make([]byte, len(relayGreeting)))
	session, muxErr := yamux.Client(near, newMuxConfig())
	if err := errors.Join(err, muxErr); err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	stream, err := session.Open()
	if err != nil {
		t.Fatal(err)
	}
	_, err = stream.Write([]byte("x"))
	if got, readErr := io.ReadAll(stream); string(got) != "x" || errors.Join(err, readErr) != nil {
		t.Errorf("got %q, %v, %v, want the echo", got, err, readErr)
	}
	_, _ = session.Open()
	if err := <-ended; !errors.Is(err, gone) {
		t.Errorf("got %v, want %v", err, gone)
	}
}
