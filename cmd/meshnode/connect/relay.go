package connect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/yamux"

	"meshnode/node/portable/api"
)

// RelayCommand is the hidden subcommand that a Tunnel runs on the server over SSH.
const RelayCommand = "ssh-relay"

// relayGreeting marks the start of the multiplexed streams. Login scripts may print arbitrary text before it.
const relayGreeting = "\nmeshnode relay 1\n"

func newMuxConfig() *yamux.Config {
	c := yamux.DefaultConfig()
	c.LogOutput = io.Discard
	c.MaxStreamWindowSize = 2 << 20 // matches ssh's channel window
	// Relax yamux's timeouts: an upload can saturate a slow link for a long time, and ssh detects dead servers itself.
	c.EnableKeepAlive, c.ConnectionWriteTimeout, c.StreamOpenTimeout = false, 10*time.Minute, 0
	return c
}

type pipePair struct {
	io.Reader
	io.WriteCloser
}

// relayIdleTimeout is how long the relay waits for any data from its client, which it pings every 30 s.
const relayIdleTimeout = 90 * time.Second

type idleTimeoutReader struct {
	src       io.Reader
	idleTimer *time.Timer
}

func (r idleTimeoutReader) Read(b []byte) (int, error) {
	defer r.idleTimer.Reset(relayIdleTimeout)
	return r.src.Read(b)
}

// CheckNode returns an error unless the node responds within perServerTimeout.
func CheckNode(ctx context.Context, dial Dialer) error {
	ctx, cancel := context.WithTimeout(ctx, perServerTimeout)
	defer cancel()
	client := api.NewClient(dial)
	defer client.Close()
	_, err := api.Ask(ctx, client, api.OpWhoAmI, api.None{})
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("its node does not answer within %s", perServerTimeout)
	}
	return err
}

// ServeRelay proxies each stream of a Tunnel to the node until the Tunnel disconnects or the node is unreachable; the Tunnel then retries
// all servers. The caller must exit the process afterwards, because a pending read from in cannot be interrupted.
func ServeRelay(ctx context.Context, in io.Reader, out io.WriteCloser, dial Dialer) error {
	if _, err := io.WriteString(out, relayGreeting); err != nil {
		return err
	}
	config := newMuxConfig()
	config.EnableKeepAlive = true // sshd does not detect dead clients
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	idleTimer := time.AfterFunc(relayIdleTimeout, cancel)
	defer idleTimer.Stop()
	session, err := yamux.Server(pipePair{idleTimeoutReader{in, idleTimer}, out}, config)
	if err != nil {
		return err
	}
	for {
		stream, err := session.AcceptStreamWithContext(ctx)
		if err != nil {
			return nil //nolint:nilerr // that is how the tunnel ends
		}
		node, err := dial(ctx)
		if err != nil {
			return err
		}
		go func() {
			if _, err := io.Copy(node, stream); err != nil { // the node closed, but its response may still be unread
				_, _ = io.Copy(io.Discard, stream)
			}
			node.Close()
		}()
		go func() {
			_, _ = io.Copy(stream, node)
			stream.Close()
		}()
	}
}
