package nodeipc

import (
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// The test writes and reads raw HTTP/2 frames, because their order matters.
const (
	frameHeaders  = 1
	frameSettings = 4
	frameGoaway   = 7
	preface       = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
)

// frame encodes one frame without padding or priority.
func frame(kind, flags byte, stream uint32, payload string) string {
	b := []byte{0, 0, byte(len(payload)), kind, flags}
	return string(binary.BigEndian.AppendUint32(b, stream)) + payload
}

// requestFrame encodes a GET request for path.
func requestFrame(stream uint32, path string) string {
	const endStream, endHeaders, get, schemeHTTP, host, pathName = 1, 4, "\x82", "\x86", "\x01\x01x", "\x04"
	return frame(frameHeaders, endStream|endHeaders, stream, get+schemeHTTP+host+pathName+string(rune(len(path)))+path)
}

// skipToFrame reads frames until one has the given type. It fails the test if the connection ends first.
func skipToFrame(t *testing.T, c net.Conn, kind byte) bool {
	t.Helper()
	for {
		var head [9]byte
		if _, err := io.ReadFull(c, head[:]); err != nil {
			t.Errorf("no frame of type %d: %v", kind, err)
			return false
		}
		length := int64(head[0])<<16 | int64(head[1])<<8 | int64(head[2])
		if _, err := io.CopyN(io.Discard, c, length); err != nil {
			t.Error(err)
			return false
		}
		if head[3] == kind {
			return true
		}
	}
}

// Many requests arrive after the drain message but before any GOAWAY is sent. Node.js corrupts its memory if it refuses a request at that
// point.
func TestRequestsBeforeGoawayIsSent(t *testing.T) {
	w := startTree(t, true, exec.Command(nodePath(t), script(t, "app.js", `
		const busy = () => { process.send('busy'); for (const end = Date.now() + 300; Date.now() < end;); };
		require('http2').createServer((q, s) => {
			if (q.url === '/busy') busy();
			setTimeout(() => s.end('hello'), q.url === '/slow' ? 1000 : 0);
		}).listen(3000)`)))
	addr := strings.TrimPrefix(w.door("http", await(t, "listen call", w.key), netip.AddrPort{}), "http://")
	await(t, "listening", w.rec.listening)
	conns := make([]net.Conn, 16)
	for i := range conns {
		c, err := net.Dial("tcp4", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(limit))
		if _, err := io.WriteString(c, preface+frame(frameSettings, 0, 0, "")+requestFrame(1, "/")); err != nil ||
			!skipToFrame(t, c, frameHeaders) {
			t.Fatal(err)
		}
		conns[i] = c
	}
	for i, c := range conns { // a session without an open request would be closed at once
		path := "/slow"
		if i == len(conns)-1 {
			path = "/busy"
		}
		if _, err := io.WriteString(c, requestFrame(3, path)); err != nil {
			t.Fatal(err)
		}
	}
	await(t, "message", w.rec.messages)
	if err := w.fam.Drain(); err != nil {
		t.Fatal(err)
	}
	for _, c := range conns {
		var all strings.Builder
		for stream := uint32(5); stream < 40; stream += 2 {
			all.WriteString(requestFrame(stream, "/"))
		}
		if _, err := io.WriteString(c, all.String()); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range conns {
		if !skipToFrame(t, c, frameGoaway) {
			return
		}
	}
}
