package nodeipc

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// handleListen responds to a Node.js worker's listen call. A worker that reports its connections may get its own listening socket (q.Own).
func (c *Channel) handleListen(m inbound) error {
	q := m.query()
	q.Own = c.reports()
	reply, socket := c.buildListenReply(m, q)
	if socket == nil {
		return c.send(reply)
	}
	defer socket.Close()
	kind := "net.Native"
	if reply.udp {
		kind = "dgram.Native"
	}
	return c.sendWithSocket(shared{Cmd: cmdHandle, Type: kind, Msg: reply}, socket)
}

// buildListenReply passes a listen call to the handler. The caller must close the returned socket (r.Share), if any. r.Alone marks a socket
// that only this worker has, r.Plain tells the worker to bind the address itself, and Data holds TLS ticket keys.
func (c *Channel) buildListenReply(m inbound, q Query) (queryReply, *os.File) {
	var r Reply
	if c.isListening(q.Key) {
		r = Reply{Errno: -int(syscall.EADDRINUSE)}
	} else {
		r = c.handler.Listen(q)
	}
	out := queryReply{Cmd: cmdCluster, Ack: m.Seq, Key: q.Key, Data: r.Data, Alone: r.Alone, Plain: r.Plain, udp: q.UDP()}
	if r.Data == nil || string(r.Data) == "null" {
		out.Data = q.Data // even with an error or after a non-TLS server: a TLS server crashes on null ticket keys
	}
	if r.Errno != 0 {
		out.Errno = &r.Errno
		return out, r.Share
	}
	if !r.Plain {
		c.setListening(q.Key, true)
	}
	if q.Port >= 0 {
		out.Sockname = &sockname{Address: r.Address, Family: formatIPFamily(r.IPv6), Port: r.Port}
	}
	if q.Port > 0 { // Node.js treats a different port as EADDRINUSE
		out.Sockname.Port = q.Port
	}
	// For Node.js, errno 0 means that a socket is attached, and null that connections are passed one by one.
	if r.Share != nil {
		out.Errno = &r.Errno
	}
	return out, r.Share
}

func (c *Channel) isListening(key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held[key]
}

func (c *Channel) setListening(key string, listens bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if listens {
		c.held[key] = true
	} else {
		delete(c.held, key)
	}
}

// sendWithSocket sends a message with a socket attached. The worker acknowledges every socket, so a placeholder joins c.unacked.
func (c *Channel) sendWithSocket(message any, socket *os.File) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return fmt.Errorf("pass a socket to the worker: %w", err)
	}
	var writeErr error
	err = raw.Control(func(fd uintptr) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if writeErr = c.write(message, int(fd)); writeErr == nil {
			c.unacked = append(c.unacked, &offer{seq: c.seq})
		}
	})
	return errors.Join(err, writeErr)
}

func formatIPFamily(v6 bool) string {
	if v6 {
		return "IPv6"
	}
	return "IPv4"
}
