package connlimit

import (
	"container/list"
	"net"
	"sync"
)

// Limit caps the number of open connections. At the cap, it closes the connection that has gone longest without a response.
type Limit struct {
	Max     int
	OnClose func() // called for each connection closed because of the limit
	// Refuse, if set, exempts connections that have had a response from eviction. If all are exempt, it must reject and close the new one.
	Refuse func(net.Conn)

	mu        sync.Mutex // guards the fields below, and the fields of each limitedConn
	open      int
	evictable list.List // of *limitedConn, next to be evicted first
}

// Wrap returns a listener whose connections count towards the limit.
func (l *Limit) Wrap(inner net.Listener) net.Listener { return &limitedListener{inner, l} }

// Unwrap returns the connection that the inner listener accepted.
func Unwrap(c net.Conn) net.Conn {
	if limited, ok := c.(*limitedConn); ok {
		return limited.Conn
	}
	return c
}

// admitConn registers c, evicting another connection if necessary. It returns nil if none can be evicted.
func (l *Limit) admitConn(c net.Conn) *limitedConn {
	l.mu.Lock()
	var oldest *limitedConn
	if l.open >= l.Max {
		front := l.evictable.Front()
		if front == nil {
			l.mu.Unlock()
			return nil
		}
		oldest = front.Value.(*limitedConn)
		l.releaseLocked(oldest)
	}
	admitted := &limitedConn{Conn: c, limit: l}
	admitted.element = l.evictable.PushBack(admitted)
	l.open++
	l.mu.Unlock()
	if oldest != nil {
		l.OnClose()
		oldest.Conn.Close()
	}
	return admitted
}

func (l *Limit) releaseLocked(c *limitedConn) {
	if !c.isReleased {
		c.isReleased = true
		l.open--
		l.evictable.Remove(c.element)
	}
}

type limitedListener struct {
	net.Listener
	limit *Limit
}

func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if admitted := l.limit.admitConn(c); admitted != nil {
			return admitted, nil
		}
		l.limit.OnClose()
		l.limit.Refuse(c)
	}
}

type limitedConn struct {
	net.Conn
	limit      *Limit
	element    *list.Element // in limit.evictable; list operations are no-ops after removal
	isReleased bool
}

func (c *limitedConn) Write(b []byte) (int, error) {
	c.limit.mu.Lock()
	if c.limit.Refuse != nil {
		c.limit.evictable.Remove(c.element)
	} else {
		c.limit.evictable.MoveToBack(c.element)
	}
	c.limit.mu.Unlock()
	return c.Conn.Write(b)
}

func (c *limitedConn) Close() error {
	err := c.Conn.Close()
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()
	c.limit.releaseLocked(c)
	return err
}
