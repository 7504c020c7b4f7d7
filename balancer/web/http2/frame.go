package http2

import "encoding/binary"

// Preface is the byte sequence that a client sends to start a connection.
const Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

const (
	frameHeaderSize = 9
	maxFrameSize    = 16 << 10 // the default, in both directions
	defaultWindow   = 1<<16 - 1
	maxInt31        = 1<<31 - 1 // the largest window and the largest stream ID
)

// Frame types (RFC 9113, 6).
const (
	frameData = iota
	frameHeaders
	framePriority
	frameReset
	frameSettings
	framePushPromise
	framePing
	frameGoAway
	frameWindowUpdate
	frameContinuation
)

const (
	flagEndStream  = 0x1
	flagAck        = 0x1
	flagEndHeaders = 0x4
	flagPadded     = 0x8
	flagPriority   = 0x20
)

const (
	settingTableSize       = 1
	settingEnablePush      = 2
	settingMaxStreams      = 3
	settingInitialWindow   = 4
	settingMaxFrameSize    = 5
	settingMaxHeaderList   = 6
	settingConnectProtocol = 8 // RFC 8441
)

// Error codes (RFC 9113, 7).
const (
	codeNoError            = 0
	codeProtocol           = 1
	codeInternal           = 2
	codeFlowControl        = 3
	codeStreamClosed       = 5
	codeFrameSize          = 6
	codeRefused            = 7
	codeCancel             = 8
	codeCompression        = 9
	codeEnhanceYourCalm    = 11
	codeInadequateSecurity = 12
)

type frame struct {
	kind, flags byte
	stream      uint32
	payload     []byte
}

// frameSize returns the total size of the frame at the start of b, or frameHeaderSize if its header is incomplete.
func frameSize(b []byte) int {
	if len(b) < frameHeaderSize {
		return frameHeaderSize
	}
	return frameHeaderSize + int(binary.BigEndian.Uint32(b)>>8)
}

func parseFrame(b []byte) frame {
	return frame{kind: b[3], flags: b[4], stream: readUint31(b[5:]), payload: b[frameHeaderSize:]}
}

func readUint31(b []byte) uint32 { return binary.BigEndian.Uint32(b) & maxInt31 }

func (f frame) stripPadding() (payload []byte, ok bool) {
	if f.flags&flagPadded == 0 {
		return f.payload, true
	}
	if len(f.payload) == 0 || int(f.payload[0]) >= len(f.payload) {
		return nil, false
	}
	return f.payload[1 : len(f.payload)-int(f.payload[0])], true
}

func (f frame) encodeHeader() (h [frameHeaderSize]byte) {
	binary.BigEndian.PutUint32(h[:], uint32(len(f.payload))<<8|uint32(f.kind))
	h[4] = f.flags
	binary.BigEndian.PutUint32(h[5:], f.stream)
	return h
}

func appendSetting(b []byte, id uint16, value uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(b, id), value)
}
