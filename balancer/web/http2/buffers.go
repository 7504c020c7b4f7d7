package http2

import (
	"bytes"
	"sync"
)

// Large buffers have their own pool, so that a stream holding a single byte cannot pin a large buffer.
const (
	maxSmallBuffer = 128 << 10
	maxLargeBuffer = 4 * maxWrite
)

type bufferPools struct {
	small, large sync.Pool
	lent         *bytes.Buffer // backs the result of the last Stream.Read
}

// ensureBuffer returns *b, first taking it from the pool if it is nil. Idle connections and streams hold no buffers.
func (l *LoopState) ensureBuffer(b **bytes.Buffer) *bytes.Buffer {
	if *b == nil {
		if *b, _ = l.buffers.small.Get().(*bytes.Buffer); *b == nil {
			*b = new(bytes.Buffer)
		}
	}
	return *b
}

// ensureLargeBuffer prefers the large pool. Use it only for data that is sent at once, or whose receive window has reserved the memory.
func (l *LoopState) ensureLargeBuffer(b **bytes.Buffer) *bytes.Buffer {
	if *b == nil {
		*b, _ = l.buffers.large.Get().(*bytes.Buffer)
	}
	return l.ensureBuffer(b)
}

func (l *LoopState) releaseBuffer(b **bytes.Buffer) {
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

// lendBytes takes over a buffer and returns its contents without copying. They are valid until the next call.
func (l *LoopState) lendBytes(from **bytes.Buffer) []byte {
	l.releaseBuffer(&l.buffers.lent)
	l.buffers.lent, *from = *from, nil
	return l.buffers.lent.Bytes()
}

func (l *LoopState) moveBytes(b []byte, from **bytes.Buffer, n int) []byte {
	if *from != nil {
		if b = append(b, (*from).Next(n)...); (*from).Len() == 0 {
			l.releaseBuffer(from)
		}
	}
	return b
}
