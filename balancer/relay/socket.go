package relay

import (
	"errors"
	"io"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay/nonblock"
)

// side is one socket and what is known of it. The kernel tells of changes only: readable and writable hold until a call says otherwise.
type side struct {
	Side
	readable bool
	writable bool
	ending   bool // an end or an error is to be read: a short read is not the last
	failed   bool // there is an error
	opened   bool // the layer was asked for what it had from before
	more     bool // what is written now is followed by more, or by the end
	deaf     bool // it takes nothing any more, and what it said before may not have been read
	wrote    bool // something was written
	prompt   bool // the kernel sends at once what is written
}

// event notes what the kernel says.
func (s *side) event(events uint32) {
	if events&(unix.EPOLLIN|unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0 {
		s.readable = true
	}
	if events&(unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0 {
		s.ending = true
	}
	if events&unix.EPOLLERR != 0 {
		s.failed = true
	}
	if events&(unix.EPOLLOUT|unix.EPOLLERR) != 0 {
		s.writable = true
	}
}

// read reads once. The bytes are in buf, or in plain behind a layer.
func (s *side) read(buf, plain []byte) ([]byte, error) {
	if s.Layer != nil && !s.opened {
		s.opened = true
		if b, err := s.Layer.Open(plain[:0], nil); len(b) > 0 || err != nil {
			return b, err
		}
	}
	n, err := nonblock.Recv(s.FD, buf)
	switch {
	case err != nil:
		return nil, err
	case n == 0 && s.Layer != nil: // a layer says so itself; this is a side that broke down
		return nil, io.ErrUnexpectedEOF
	case n == 0:
		return nil, io.EOF
	case n < len(buf) && !s.ending:
		s.readable = false // the socket is empty, and the kernel will tell when it is not
	}
	if s.Layer == nil {
		return buf[:n], nil
	}
	return s.Layer.Open(plain[:0], buf[:n])
}

// write writes once.
func (s *side) write(b []byte) (int, error) {
	s.hurry()
	if s.more {
		return nonblock.WriteMore(s.FD, b)
	}
	return nonblock.Send(s.FD, b)
}

// hurry has the kernel send at once what is written now. Without that it lets a second write wait for word that the first has arrived; most connections have no second.
func (s *side) hurry() {
	if s.wrote && !s.prompt {
		s.prompt = true
		nonblock.SetOption(s.FD, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	}
	s.wrote = true
}

// shut ends the direction towards this side, for the kernel.
func (s *side) shut() error {
	if err := nonblock.Shutdown(s.FD, unix.SHUT_WR); !errors.Is(err, unix.ENOTCONN) {
		return err
	}
	return nil // it is gone; reading tells
}

// close closes the socket. A reset is sent where the protocol has one.
func (s *side) close(reset bool) {
	if reset {
		_ = unix.SetsockoptLinger(s.FD, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	}
	nonblock.Close(s.FD)
}

// retry calls again what a signal interrupted.
func retry(f func() (int, error)) (int, error) {
	for {
		if n, err := f(); err != unix.EINTR {
			return n, err
		}
	}
}
