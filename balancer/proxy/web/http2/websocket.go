package http2

import (
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"

	"golang.org/x/net/http2/hpack"
)

// websocketGUID is from RFC 6455, 1.3.
const websocketGUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

// appendHandshake appends the fields that a WebSocket needs in HTTP/1.1 and lacks in HTTP/2 (RFC 8441, 5).
// accept is what the worker must answer to its key.
func appendHandshake(lines []byte) (all []byte, accept string) {
	var nonce [16]byte
	_, _ = rand.Read(nonce[:]) // it never fails
	key := base64.StdEncoding.EncodeToString(nonce[:])
	sum := sha1.Sum([]byte(key + websocketGUID))
	accept = base64.StdEncoding.EncodeToString(sum[:])
	return appendLine(append(lines, "connection: upgrade\r\nupgrade: websocket\r\n"...), "sec-websocket-key", key), accept
}

// answerHandshake opens the tunnel. The client cannot check the worker's answer: it takes any 2xx for an open WebSocket.
func (s *Stream) answerHandshake(status string, fields []hpack.HeaderField) {
	if status != "101" || valueOf(fields, "sec-websocket-accept") != s.accept {
		s.sendStatus("502")
		s.abandon()
		return
	}
	s.kind, s.accept = kindTunnel, ""
	s.out.phase, s.out.left, s.out.endless = phaseBody, -1, true
	s.conn.out.encode(":status", "200")
	s.sendHeaders(withoutField(fields, "sec-websocket-accept"), false)
}
