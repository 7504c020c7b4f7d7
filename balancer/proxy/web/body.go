package web

import (
	"io"

	"meshnode/balancer/proxy/web/http1"
)

// body moves the bytes of one body, from the framing in which they come to the one in which they are sent.
type body struct {
	in, out http1.Framing
	left    int64 // of a body with a length
	sent    int64 // bytes of the body so far
	chunks  http1.Chunks
	rest    bool                   // fields behind the last chunk are sent on
	skip    func(name []byte) bool // those that are not
	over    bool
}

// begin says how a body comes, and how it is sent.
func (m *body) begin(h *http1.Head, out http1.Framing, rest bool) {
	*m = body{in: h.Body, out: out, left: h.Size, rest: rest}
	m.over = m.in == http1.None || m.in == http1.Length && m.left == 0
	if m.in == http1.Chunked {
		m.skip = h.OwnFields()
	}
}

// skipTrailers leaves further trailers out.
func (m *body) skipTrailers(skip func(name []byte) bool) {
	if first := m.skip; first != nil {
		m.skip = func(name []byte) bool { return first(name) || skip(name) }
	} else {
		m.skip = skip
	}
}

// next takes what b has of the body. send is to be sent, and is a part of b or of scratch, whose capacity holds b and a little more; after is what follows the body.
func (m *body) next(b, scratch []byte) (send, after []byte, why *http1.Refusal) {
	switch m.in {
	case http1.Length:
		n := int(min(m.left, int64(len(b))))
		m.left -= int64(n)
		m.over = m.left == 0
		send, after = b[:n], b[n:]
		m.sent += int64(n)
		return send, after, nil
	case http1.Close:
		m.sent += int64(len(b))
		if m.out != http1.Chunked || len(b) == 0 { // an empty chunk would be the last
			return b, nil, nil
		}
		return http1.Chunk(append(scratch[:http1.RoomBefore], b...)), nil, nil
	case http1.Chunked:
		data, after, over, why := m.chunks.Read(scratch[:http1.RoomBefore], b)
		n := len(data) - http1.RoomBefore
		m.sent, m.over = m.sent+int64(n), over
		if why != nil {
			return nil, nil, why
		}
		if m.out != http1.Chunked {
			return data[http1.RoomBefore:], after, nil
		}
		if send = data[:0]; n > 0 {
			send = http1.Chunk(data)
		}
		if over {
			send = append(send, http1.LastChunk...)
			if m.rest {
				send = append(send, m.chunks.Trailers(m.skip)...)
			}
			send = append(send, http1.LastLine...)
		}
		return send, after, nil
	}
	return nil, b, nil
}

// end takes the end of the connection that the body came by.
func (m *body) end() (send []byte, err error) {
	if m.in != http1.Close {
		return nil, io.ErrUnexpectedEOF
	}
	if m.over = true; m.out == http1.Chunked {
		return []byte(http1.LastChunk + http1.LastLine), nil
	}
	return nil, nil
}
