package http2

import (
	"strings"
	"testing"

	"golang.org/x/net/http2/hpack"
)

// Frames by the sections of RFC 9113.
func TestFrames(t *testing.T) {
	for _, c := range []struct {
		section, want string
		send          func(p *peer)
	}{
		{"4.1 unknown type", "", func(p *peer) { p.raw(0xf0, 0, 0, "x") }},
		{"4.1 unknown flags, reserved bit", "PING 12345678 true", func(p *peer) { p.raw(framePing, 0x16, 1<<31, "12345678") }},
		{"4.2 too large", "GOAWAY 1 FRAME_SIZE_ERROR", func(p *peer) { p.begin(1, post).raw(frameData, 0, 1, strings.Repeat("x", 16385)) }},
		{"4.3 frame within a header block", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameHeaders, 0, 1, p.encode(get)).raw(framePriority, 0, 1, "12345") }},
		{"4.3 block goes on in another stream", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameHeaders, 0, 1, p.encode(get)).raw(frameContinuation, 4, 3, "") }},
		{"5.1 DATA, idle", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameData, 0, 1, "x") }},
		{"5.1 RST_STREAM, idle", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameReset, 0, 1, be32(8)) }},
		{"5.1 WINDOW_UPDATE, idle", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameWindowUpdate, 0, 1, be32(8)) }},
		{"5.1 PRIORITY, idle", "", func(p *peer) { p.raw(framePriority, 0, 9, "12345").finish(1, get) }},
		{"5.1 DATA, half-closed", "RST 1 STREAM_CLOSED", func(p *peer) { p.finish(1, get).raw(frameData, 0, 1, "x") }},
		{"5.1 HEADERS, half-closed", "RST 1 STREAM_CLOSED", func(p *peer) { p.finish(1, get).finish(1, "a=b") }},
		{"5.1 DATA, closed", "RST 1 STREAM_CLOSED", func(p *peer) {
			p.begin(1, post).raw(frameReset, 0, 1, be32(8)).raw(frameData, 0, 1, "x")
		}},
		{"5.1 frames that cross our reset", "RST 1 PROTOCOL_ERROR", func(p *peer) {
			p.begin(1, post+"|A=b").raw(frameData, 0, 1, "x").finish(1, "a=b")
		}},
		{"5.1.1 even ID", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.finish(2, get) }},
		{"5.1.1 lower ID", "GOAWAY 5 PROTOCOL_ERROR", func(p *peer) { p.finish(5, get).finish(3, get) }},
		{"5.5 extension within a header block", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameHeaders, 0, 1, p.encode(get)).raw(0xf0, 0, 1, "") }},
		{"6.1 stream 0", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameData, 0, 0, "x") }},
		{"6.1 padding", "GOAWAY 1 PROTOCOL_ERROR", func(p *peer) { p.begin(1, post).raw(frameData, flagPadded, 1, "\x02x") }},
		{"6.2 stream 0", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.finish(0, get) }},
		{"6.2 padding", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameHeaders, flagPadded|4, 1, "\x09x") }},
		{"6.2 short priority", "GOAWAY 0 FRAME_SIZE_ERROR", func(p *peer) { p.raw(frameHeaders, flagPriority|4, 1, "x") }},
		{"6.3 stream 0", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(framePriority, 0, 0, "12345") }},
		{"6.3 size", "GOAWAY 0 FRAME_SIZE_ERROR", func(p *peer) { p.raw(framePriority, 0, 1, "1234") }},
		{"6.4 stream 0", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameReset, 0, 0, be32(8)) }},
		{"6.4 size", "GOAWAY 1 FRAME_SIZE_ERROR", func(p *peer) { p.begin(1, post).raw(frameReset, 0, 1, "123") }},
		{"6.5 ACK with payload", "GOAWAY 0 FRAME_SIZE_ERROR", func(p *peer) { p.raw(frameSettings, flagAck, 0, "123456") }},
		{"6.5 stream", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameSettings, 0, 1, "") }},
		{"6.5 size", "GOAWAY 0 FRAME_SIZE_ERROR", func(p *peer) { p.raw(frameSettings, 0, 0, "123") }},
		{"6.5.2 push", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.set(settingEnablePush, 2) }},
		{"6.5.2 window", "GOAWAY 0 FLOW_CONTROL_ERROR", func(p *peer) { p.set(settingInitialWindow, 1<<31) }},
		{"6.5.2 small frames", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.set(settingMaxFrameSize, 16383) }},
		{"6.5.2 large frames", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.set(settingMaxFrameSize, 1<<24) }},
		{"6.5.2 unknown", "SETTINGS", func(p *peer) { p.set(0xff, 1) }},
		{"6.7 ACK", "", func(p *peer) { p.raw(framePing, flagAck, 0, "12345678") }},
		{"6.7 stream", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(framePing, 0, 1, "12345678") }},
		{"6.7 size", "GOAWAY 0 FRAME_SIZE_ERROR", func(p *peer) { p.raw(framePing, 0, 0, "1") }},
		{"6.8 stream", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameGoAway, 0, 1, "12345678") }},
		{"6.8 size", "GOAWAY 0 FRAME_SIZE_ERROR", func(p *peer) { p.raw(frameGoAway, 0, 0, "1") }},
		{"6.9 zero", "GOAWAY 0 PROTOCOL_ERROR", func(p *peer) { p.raw(frameWindowUpdate, 0, 0, be32(0)) }},
		{"6.9 zero, stream", "RST 1 PROTOCOL_ERROR", func(p *peer) { p.begin(1, post).raw(frameWindowUpdate, 0, 1, be32(0)) }},
		{"6.9 size", "GOAWAY 0 FRAME_SIZE_ERROR", func(p *peer) { p.raw(frameWindowUpdate, 0, 0, "123") }},
		{"6.9.1 overflow", "GOAWAY 0 FLOW_CONTROL_ERROR", func(p *peer) { p.raw(frameWindowUpdate, 0, 0, be32(maxInt31)) }},
		{"6.9.1 overflow, stream", "RST 1 FLOW_CONTROL_ERROR", func(p *peer) {
			p.begin(1, post).raw(frameWindowUpdate, 0, 1, be32(maxInt31))
		}},
		{"6.9.2 overflow", "GOAWAY 1 FLOW_CONTROL_ERROR", func(p *peer) {
			p.begin(1, post).raw(frameWindowUpdate, 0, 1, be32(1)).set(4, maxInt31)
		}},
		{"6.10 no beginning", "GOAWAY 1 PROTOCOL_ERROR", func(p *peer) { p.finish(1, get).raw(frameContinuation, 4, 1, "") }},
		{"7 unknown code", "", func(p *peer) { p.begin(1, post).raw(frameReset, 0, 1, be32(255)) }},
		{"8.1 trailers without end", "RST 1 PROTOCOL_ERROR", func(p *peer) { p.begin(1, post).begin(1, "a=b") }},
		{"8.1 pseudo-field in trailers", "RST 1 PROTOCOL_ERROR", func(p *peer) { p.begin(1, post).finish(1, ":path=/") }},
		{"8.1.1 long body", "RST 1 PROTOCOL_ERROR", func(p *peer) { p.begin(1, post+"|content-length=1").raw(frameData, 0, 1, "xx") }},
		{"8.1.1 short body", "RST 1 PROTOCOL_ERROR", func(p *peer) { p.begin(1, post+"|content-length=3").raw(frameData, 1, 1, "xx") }},
		{"8.4 push", "GOAWAY 1 PROTOCOL_ERROR", func(p *peer) { p.begin(1, post).raw(framePushPromise, 4, 1, be32(2)) }},
	} {
		t.Run(c.section, func(t *testing.T) {
			p := newClient(t)
			c.send(p)
			p.expect(c.want)
		})
	}
}

// RFC 9113, 3.4.
func TestPreface(t *testing.T) {
	p := silentClient(t)
	p.toConn.WriteString(strings.Replace(Preface, "SM", "XX", 1))
	p.expect("GOAWAY 0 PROTOCOL_ERROR")
	p = silentClient(t)
	p.toConn.WriteString(Preface)
	p.finish(1, get).expect("GOAWAY 0 PROTOCOL_ERROR")
}

// RFC 9113, 8.1.1 to 8.5. Many of these would smuggle a request to an HTTP/1.1 worker.
func TestMalformedRequests(t *testing.T) {
	for _, fields := range []string{
		get + "|Upper=a", get + "|a b=c", get + "|a:b=c", get + "|=c", get + "|a\r\nb=c", get + "|a=b\r\nc: d", get + "|a=b\n", get + "|a=\x00",
		get + "|cookie=a\r\nb", get + "|connection=close", get + "|transfer-encoding=chunked", get + "|upgrade=h2c", get + "|keep-alive=1",
		get + "|proxy-connection=close", get + "|te=gzip", get + "|content-length=1", get + "|content-length=+0",
		get + "|content-length=0|content-length=0", get + "|host=b", get + "|host=a|host=a", get + "|:status=200", get + "|:x=y",
		get + "|:path=/", get + "|:protocol=websocket", "a=b|" + get, ":scheme=https|:path=/", ":method=GET|:path=/", ":method=GET|:scheme=https",
		":method=GET|:scheme=https|:path=", ":method=GET|:scheme=https|:path=http://b/", ":method=GET|:scheme=https|:path=/ HTTP/1.1",
		":method=GET /x|:scheme=https|:path=/", ":method=CONNECT|:path=/|:authority=a",
	} {
		p := newClient(t)
		if got := p.finish(1, fields).frames(); got != "RST 1 PROTOCOL_ERROR" || len(p.handlers) > 0 {
			t.Errorf("%q: %s, with %d requests", fields, got, len(p.handlers))
		}
		p.finish(3, get).expectText("GET / HTTP/1.1\nhost: a\n\n")
	}
}

// Header blocks by the sections of RFC 7541. The table has an entry from an earlier request.
func TestHeaderCompression(t *testing.T) {
	const request, broken = "\x82\x87\x84", "GOAWAY 1 COMPRESSION_ERROR"
	for _, c := range []struct{ section, block, want string }{
		{"2.3.2 dynamic entry", request + "\xbe", ""},
		{"2.3.3 index beyond the tables", request + "\xc6", broken},
		{"4.2 two size updates", "\x3f\xe1\x0f\x3f\xe1\x1f" + request + "\xbe", ""},
		{"4.2 size update after a field", request + "\x21", broken},
		{"4.3 evicted entry", "\x20" + request + "\xbe", broken},
		{"5.1 integer overflow", strings.Repeat("\xff", 12) + "\x01", broken},
		{"5.2 truncated string", request + "\x00\x05a", broken},
		{"5.2 long padding", request + "\x00\x01a\x82\x1f\xff", broken},
		{"5.2 padding with zeros", request + "\x00\x01a\x81\x18", broken},
		{"5.2 EOS", request + "\x00\x01a\x84\xff\xff\xff\xff", broken},
		{"6.1 index 0", "\x80", broken},
		{"6.2 literals", request + "\x40\x01a\x01b\x00\x01c\x01d\x10\x01e\x01f", ""},
		{"6.3 table too large", "\x3f\xe2\x1f" + request, broken},
	} {
		t.Run(c.section, func(t *testing.T) {
			newClient(t).finish(1, get).raw(frameHeaders, flagEndHeaders|flagEndStream, 3, c.block).expect(c.want)
		})
	}
	p := newClient(t).set(settingTableSize, 0).expect("SETTINGS")
	p.framer.ReadMetaHeaders = hpack.NewDecoder(0, nil)
	for _, id := range []uint32{1, 3} {
		p.finish(id, get).write("HTTP/1.1 204 \r\nA: b\r\n\r\n").expect(":status=204|a=b END")
	}
}
