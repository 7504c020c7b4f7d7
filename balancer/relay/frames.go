package relay

import (
	"errors"
	"slices"
)

// A PeerStream carries frames. Each starts with a one-byte kind and a three-byte, big-endian payload length.
const (
	frameData    byte = 1 // data of the relayed connection
	frameEnd     byte = 2 // the connection has ended in this direction
	frameReset   byte = 3 // the connection failed at the sender, or was withdrawn
	frameMessage byte = 4 // a control message between the two nodes

	headerSize   = 4
	maxMessage   = 4 << 10  // bytes
	maxEarlyData = 16 << 10 // connection bytes that may accompany a request

	maxDelayedResponse = 60 // largest response, in bytes, that may wait for the first data frame
	responseHeadroom   = headerSize + maxDelayedResponse
)

var errFrame = errors.New("invalid frame on a peer stream")

func putHeader(b []byte, kind byte, n int) {
	b[0], b[1], b[2], b[3] = kind, byte(n>>16), byte(n>>8), byte(n)
}

func appendFrame(b []byte, kind byte, payload []byte) []byte {
	var header [headerSize]byte
	putHeader(header[:], kind, len(payload))
	return append(append(b, header[:]...), payload...)
}

func payloadLength(header [headerSize]byte) int {
	return int(header[1])<<16 | int(header[2])<<8 | int(header[3])
}

// frameParser splits the bytes of a PeerStream into frames, which may span reads.
type frameParser struct {
	header    [headerSize]byte
	headerLen int    // header bytes received so far
	remaining int    // payload bytes still expected; valid once the header is complete
	partial   []byte // an incomplete control message
}

// parseNext consumes from b the available part of a data frame, or a whole frame of another kind. kind is 0 if more input is needed.
func (p *frameParser) parseNext(b []byte) (kind byte, payload, rest []byte, err error) {
	if p.headerLen < headerSize {
		n := copy(p.header[p.headerLen:], b)
		p.headerLen += n
		b = b[n:]
		if p.headerLen < headerSize {
			return 0, nil, nil, nil
		}
		p.remaining = payloadLength(p.header)
	}
	kind = p.header[0]
	switch {
	case kind == frameEnd || kind == frameReset:
		if p.remaining > 0 {
			return 0, nil, nil, errFrame
		}
	case kind != frameData && (kind != frameMessage || p.remaining > maxMessage):
		return 0, nil, nil, errFrame
	case p.remaining > 0 && len(b) == 0:
		return 0, nil, nil, nil
	}
	payload, rest = b[:min(p.remaining, len(b))], b[min(p.remaining, len(b)):]
	p.consumePayload(len(payload))
	if kind == frameMessage && (p.remaining > 0 || len(p.partial) > 0) {
		p.partial = append(p.partial, payload...)
		if p.remaining > 0 {
			return 0, nil, nil, nil
		}
		payload, p.partial = slices.Clone(p.partial), p.partial[:0]
	}
	return kind, payload, rest, nil
}

func (p *frameParser) consumePayload(n int) {
	if p.remaining -= n; p.remaining == 0 {
		p.headerLen = 0
	}
}
