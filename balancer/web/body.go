package web

import (
	"io"

	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// bodyFramer converts a streamed HTTP body from its incoming framing (Content-Length, chunked or until close) to the outgoing one.
type bodyFramer struct {
	in, out      http1.Framing
	remaining    int64 // bytes; only with Content-Length
	sent         int64 // body bytes so far
	chunks       http1.ChunkDecoder
	sendTrailers bool
	skip         func(name []byte) bool // selects trailers to omit; may be nil
	wrapper      *bodyWrapper           // nil unless the body may hold a new session ID
	events       *eventScanner          // nil unless the body is an event stream
	fill         *cache.Fill            // nil unless the body is being stored
	done         bool
}

func (f *bodyFramer) reset(h *http1.Message, out http1.Framing, sendTrailers bool) {
	*f = bodyFramer{in: h.Body, out: out, remaining: h.Size, sendTrailers: sendTrailers}
	f.done = f.in == http1.NoBody || (f.in == http1.FixedLength && f.remaining == 0)
	if f.in == http1.Chunked {
		f.skip = h.HopByHopFilter()
	}
}

func (f *bodyFramer) skipTrailers(skip func(name []byte) bool) {
	if prev := f.skip; prev != nil {
		f.skip = func(name []byte) bool { return prev(name) || skip(name) }
	} else {
		f.skip = skip
	}
}

// reframe consumes the body bytes in b. It returns the bytes to send, which alias b or scratch, and any bytes that follow the body. scratch
// needs capacity for b plus the chunk framing; its first bytes are reserved for the chunk's size line.
func (f *bodyFramer) reframe(b, scratch []byte) (out, rest []byte, refusal *http1.StatusError) {
	switch f.in {
	case http1.FixedLength:
		n := int(min(f.remaining, int64(len(b))))
		f.remaining -= int64(n)
		f.done = f.remaining == 0
		out, rest = b[:n], b[n:]
		f.sent += int64(n)
		f.fill.Write(out)
		if f.wrapper != nil {
			out = f.framePart(out, scratch)
		}
		return out, rest, nil
	case http1.UntilClose:
		f.sent += int64(len(b))
		f.events.scan(b)
		return f.framePart(b, scratch), nil, nil
	case http1.Chunked:
		data, rest, done, refusal := f.chunks.Decode(scratch[:http1.ChunkHeadroom], b)
		n := len(data) - http1.ChunkHeadroom
		f.sent, f.done = f.sent+int64(n), done
		if refusal != nil {
			return nil, nil, refusal
		}
		f.events.scan(data[http1.ChunkHeadroom:])
		f.fill.Write(data[http1.ChunkHeadroom:])
		data = f.wrapper.wrapID(data, http1.ChunkHeadroom)
		if f.out != http1.Chunked {
			return data[http1.ChunkHeadroom:], rest, nil
		}
		if out = data[:0]; n > 0 {
			out = http1.EncodeChunk(data)
		}
		if done {
			out = append(out, http1.LastChunk...)
			if f.sendTrailers {
				out = append(out, f.chunks.Trailers(f.skip)...)
			}
			out = append(out, http1.LastLine...)
		}
		return out, rest, nil
	}
	return nil, b, nil
}

// framePart gives the outgoing framing to a part of a body that did not come in chunks.
func (f *bodyFramer) framePart(b, scratch []byte) []byte {
	b = f.wrapper.wrapID(b, 0)
	if f.out != http1.Chunked || len(b) == 0 { // an empty chunk would end the body
		return b
	}
	b = http1.EncodeChunk(append(scratch[:http1.ChunkHeadroom], b...))
	if f.done {
		b = append(b, http1.LastChunk+http1.LastLine...)
	}
	return b
}

// handleEOF returns the final bytes to send after the source connection closed, or an error if the body is truncated.
func (f *bodyFramer) handleEOF() (out []byte, err error) {
	if f.in != http1.UntilClose {
		return nil, io.ErrUnexpectedEOF
	}
	if f.done = true; f.out == http1.Chunked {
		return []byte(http1.LastChunk + http1.LastLine), nil
	}
	return nil, nil
}
