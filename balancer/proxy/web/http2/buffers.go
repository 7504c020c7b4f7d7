package http2

import (
	"bytes"
	"sync"
)

// Large buffers have a pool of their own. Otherwise a stream that holds one byte could pin one.
const (
	maxSmallBuffer = 128 << 10
	maxLargeBuffer = 4 * maxWrite
)

type bufferPools struct {
	small, large sync.Pool
	lent         *bytes.Buffer // the last Read has returned its bytes
}

// buffer returns *b, which it takes from the pool if necessary. Idle connections and streams hold no buffers.
func (l *Shared) buffer(b **bytes.Buffer) *bytes.Buffer {
	if *b == nil {
		if *b, _ = l.buffers.small.Get().(*bytes.Buffer); *b == nil {
			*b = new(bytes.Buffer)
		}
	}
	return *b
}

// largeBuffer is buffer for bytes that leave in this turn, or that a grown window accounts for.
func (l *Shared) largeBuffer(b **bytes.Buffer) *bytes.Buffer {
	if *b == nil {
		*b, _ = l.buffers.large.Get().(*bytes.Buffer)
	}
	return l.buffer(b)
}

func (l *Shared) release(b **bytes.Buffer) {
	if *b == nil {
		return
	}
	if (*b).Reset(); (*b).Cap() <= maxSmallBuffer {
		l.buffers.small.Put(*b)
	} else if (*b).Cap() <= maxLargeBuffer {
		l.buffers.large.Put(*b)
	}
	*b = nil
}

// lend takes all bytes of a buffer without a copy. They are valid until its next call.
func (l *Shared) lend(from **bytes.Buffer) []byte {
	l.release(&l.buffers.lent)
	l.buffers.lent, *from = *from, nil
	return l.buffers.lent.Bytes()
}

// take moves up to n bytes from a buffer to b.
func (l *Shared) take(b []byte, from **bytes.Buffer, n int) []byte {
	if *from != nil {
		if b = append(b, (*from).Next(n)...); (*from).Len() == 0 {
			l.release(from)
		}
	}
	return b
}
