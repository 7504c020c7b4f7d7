package clustertest

import (
	"context"
	"net"
	"sync"

	"meshnode/store"
)

// ClusterID is the ID of the cluster that Open creates.
const ClusterID = "c1"

// Open founds a one-server cluster in dir and waits until server id leads. The caller must close the store. It works under synctest.
func Open(ctx context.Context, dir, id string) (*store.Store, error) {
	st, err := store.Open(store.Options{ID: id, Addr: id + ":7946", Dir: dir, Found: ClusterID,
		Listener: &idleListener{closed: make(chan struct{})}, Dial: refuseDial})
	if err != nil {
		return nil, err
	}
	for c := range st.Watch(ctx) {
		if c.ID != "" {
			return st, nil
		}
	}
	return nil, ctx.Err()
}

type idleListener struct {
	closed chan struct{}
	once   sync.Once
}

// Accept implements net.Listener.
func (l *idleListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l *idleListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *idleListener) Addr() net.Addr { return &net.TCPAddr{} }

func refuseDial(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
