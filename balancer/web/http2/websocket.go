package http2

import (
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"

	"golang.org/x/net/http2/hpack"
)

// websocketGUID is from RFC 6455, 1.3.
const websocketGUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

// appendHandshake appends the headers that a WebSocket needs in HTTP/1.1 but lacks in HTTP/2 (RFC 8441, 5). accept is the
// Sec-WebSocket-Accept value that the worker must return.
func appendHandshake(lines []byte) (all []byte, accept string) {
	var nonce [16]byte
	_, _ = rand.Read(nonce[:]) // it never fails
	key := base64.StdEncoding.EncodeToString(nonce[:])
	sum := sha1.Sum([]byte(key + websocketGUID))
	accept = base64.StdEncoding.EncodeToString(sum[:])
	return appendLine(append(lines, "connection: upgrade\r\nupgrade: websocket\r\n"...), "sec-websocket-key", key), accept
}

// finishHandshake verifies the worker's response and opens the tunnel. The client cannot verify it, and treats any 2xx as success.
func (s *Stream) finishHandshake(status string, fields []hpack.HeaderField) {
	if status != "101" || getHeader(fields, "sec-websocket-accept") != s.wantAccept {
		s.sendStatus("502")
		s.cancelHandler()
		return
	}
	s.kind, s.wantAccept = kindTunnel, ""
	s.out.phase, s.out.remaining, s.out.longLived = phaseBody, -1, true
	s.conn.out.encodeHeaderPairs(":status", "200")
	s.sendHeaders(deleteHeader(fields, "sec-websocket-accept"), false)
}
