package peerport

import (
	"context"
	"net"
)

// Drain closes the port, and returns when the listener of p has given out every stream whose Dial has succeeded, or when ctx ends. Dial
// returns before this side has finished its handshake, so Close alone would drop streams that already carry data. Call it at most once.
func (m *Mux) Drain(ctx context.Context, p Protocol) {
	_ = m.tcp.Close() // the descriptor is gone even after an error
	stop := context.AfterFunc(ctx, m.cancel)
	defer stop()
	m.wait.Wait()

	m.mu.Lock()
	l := m.listeners[p]
	m.mu.Unlock()
	if l == nil {
		return
	}
	close(l.complete)
	select {
	case <-l.done:
	case <-ctx.Done():
	}
}

func (l *listener) acceptRemaining() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	default:
		_ = l.Close() // it cannot fail
		return nil, l.closed()
	}
}
