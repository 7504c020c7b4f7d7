package http2

import (
	"strings"
	"testing"
	"time"
)

const (
	chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
	call    = post + "|content-type=application/grpc"
)

func TestRequestsBecomeText(t *testing.T) {
	newClient(t).finish(1, get+"|cookie=a=1|x=y|cookie=b=2").expectText("GET / HTTP/1.1\nhost: a\ncookie: a=1; b=2\nx: y\n\n")
	newClient(t).begin(1, post+"|content-length=2").raw(frameData, flagPadded|flagEndStream, 1, "\x01hi\x00").
		expectText("POST / HTTP/1.1\nhost: a\ncontent-length: 2\n\nhi")
	newClient(t).begin(1, post).raw(frameData, 0, 1, "hi").finish(1, "sum=1").
		expectText("POST / HTTP/1.1\nhost: a\ntransfer-encoding: chunked\n\n2\nhi\n0\nsum: 1\n\n")
	p := newClient(t)
	block := p.encode(get)
	p.raw(frameHeaders, flagEndStream|flagPadded|flagPriority, 1, "\x0112345"+block[:4]+"\x00").raw(frameContinuation, flagEndHeaders, 1, block[4:])
	p.expectText("GET / HTTP/1.1\nhost: a\n\n")
}

func TestAnswersBecomeFrames(t *testing.T) {
	long := strings.Repeat("~", 40000)
	for _, c := range []struct{ request, response, want string }{
		{get, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\nX-A: B\r\n\r\nhi", ":status=200|content-length=2|x-a=B; DATA hi END"},
		{get, chunked + "2\r\nhi\r\n0\r\nSum: 1\r\n\r\n", ":status=200; DATA hi; sum=1 END"},
		{get, "HTTP/1.1 103 \r\n\r\n" + chunked + "0\r\n\r\n", ":status=103; :status=200; DATA  END"},
		{get, "HTTP/1.1 304 \r\nContent-Length: 2\r\nA: " + long + "\r\n\r\n", ":status=304|content-length=2|a=" + long + " END"},
		{":method=HEAD|:scheme=http|:path=/", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n", ":status=200|content-length=2 END"},
		{call, "HTTP/1.1 503 \r\nContent-Type: text/plain\r\nContent-Length: 7\r\n\r\n9% ü\r\n", ":status=200|content-type=application/grpc|grpc-status=14|grpc-message=HTTP 503 9%25 %C3%BC END"},
		{call + "-web", "HTTP/1.1 503 \r\nContent-Length: 0\r\n\r\n", ":status=503|content-length=0 END"},
	} {
		newClient(t).finish(1, c.request).write(c.response).expect(c.want)
	}
}

// RFC 9113, 6.9. The response outlives its handler, and a changed setting may make the window negative.
func TestSendWindow(t *testing.T) {
	p := newClient(t).set(settingInitialWindow, 2).finish(1, get).write(chunked +
		"5\r\nhello\r\n0\r\nA: b\r\n\r\n").expect("SETTINGS; :status=200; DATA he")
	if !p.last().stream.Full() {
		t.Error("a stream without a window is not full")
	}
	p.last().stream.Close(false)
	p.set(settingInitialWindow, 1).raw(frameWindowUpdate, 0, 1, be32(2)).expect("SETTINGS; DATA l")
	p.set(settingInitialWindow, 3).expect("SETTINGS; DATA lo; a=b END")
}

func TestReceiveWindow(t *testing.T) {
	part := strings.Repeat("x", maxFrameSize)
	p := newClient(t).begin(1, call).begin(3, call)
	for range 32 {
		p.raw(frameData, 0, 3, part).frames()
	}
	if size := p.last().stream.in.windowSize; size != maxWindow {
		t.Errorf("the worker keeps up, and the window has %d bytes", size)
	}
	p.paused = true
	for range 3 {
		p.raw(frameData, 0, 1, part).expect("")
	}
	p.raw(frameData, 0, 1, part).expect("RST 1 FLOW_CONTROL_ERROR")
}

// The libcurl of this git sends data twice when a large window lets it fill its socket.
func TestWindowOfDebian12GitStaysSmall(t *testing.T) {
	for agent, want := range map[string]int{"git/2.39.5": defaultWindow, "git/2.47.3": maxWindow} {
		p := newClient(t).begin(1, call+"|user-agent="+agent)
		for range 32 {
			p.raw(frameData, 0, 1, strings.Repeat("x", maxFrameSize)).frames()
		}
		if size := p.last().stream.in.windowSize; size != want {
			t.Errorf("%s: the window has %d bytes, want %d", agent, size, want)
		}
	}
}

func TestUnfinishedMessages(t *testing.T) {
	p := newClient(t).begin(1, post+"|content-length=9").write("HTTP/1.1 413 \r\nContent-Length: 0\r\n\r\n").expect(":status=413|content-length=0 END")
	p.wait(time.Second).expect("RST 1 NO_ERROR")
	p.finish(3, get).write(chunked).last().stream.Close(true)
	p.expect(":status=200; RST 3 INTERNAL_ERROR")
	p.finish(5, call+"|grpc-timeout=2S").wait(time.Second).expect("").wait(time.Second)
	p.expect(":status=200|content-type=application/grpc|grpc-status=4|grpc-message=the deadline has passed END")
}

// RFC 9113, 6.8.
func TestShutdown(t *testing.T) {
	p := newClient(t)
	p.conn.Shutdown()
	p.expect("GOAWAY 2147483647 NO_ERROR; PING shutdown false")
	p.finish(1, get).raw(framePing, flagAck, 0, "shutdown").finish(3, get).expect("GOAWAY 1 NO_ERROR; RST 3 REFUSED_STREAM")
	if p.conn.Done() || !p.write("HTTP/1.1 204 \r\n\r\n").expect(":status=204 END").conn.Done() {
		t.Error("the connection does not end with its last answer")
	}
}

func TestTimeouts(t *testing.T) {
	silentClient(t).wait(headerTimeout).expect("GOAWAY 0 PROTOCOL_ERROR")
	newClient(t).raw(frameHeaders, 0, 1, "").wait(headerTimeout).expect("GOAWAY 0 PROTOCOL_ERROR")
	newClient(t).wait(74 * time.Second).expect("").wait(4 * time.Second).expect("GOAWAY 2147483647 NO_ERROR; PING shutdown false; GOAWAY 0 NO_ERROR")
	newClient(t).begin(1, call).wait(time.Hour).expect("")
	p := newClient(t).set(settingInitialWindow, 0).finish(1, get).write(chunked + "1\r\nx\r\n")
	p.wait(stallTimeout - time.Second).expect("SETTINGS; :status=200").wait(time.Second).expect("RST 1 CANCEL")
	p.full = true
	p.finish(3, get).wait(stallTimeout).expect("GOAWAY 3 NO_ERROR")
	if len(p.handlers) != 1 {
		t.Error("a client that reads nothing has started another request")
	}
}

// A browser takes any 2xx for an open WebSocket.
func TestWorkerMustAcceptWebSocket(t *testing.T) {
	for _, response := range []string{chunked, "HTTP/1.1 101 \r\nSec-WebSocket-Accept: wrong\r\n\r\n"} {
		p := newClient(t).begin(1, ":method=CONNECT|:protocol=websocket|:scheme=https|:path=/|:authority=a").raw(frameData, 0, 1, "early")
		if text := string(p.write(response).expect(":status=502 END").last().text); strings.Contains(text, "\nearly") {
			t.Errorf("the worker got bytes before it accepted: %q", text)
		}
	}
}

func TestClientRole(t *testing.T) {
	const request = "POST /m HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: TE\r\nTE: trailers\r\n\r\n2\r\nhi\r\n"
	p := newWorker(t).call(request).expect(":method=POST|:scheme=http|:path=/m|:authority=a|te=trailers; DATA hi")
	p.begin(1, ":status=200").raw(frameData, 0, 1, "ho").finish(1, "grpc-status=0").raw(frameReset, 0, 1, be32(codeNoError))
	p.expectText("HTTP/1.1 200 \ntransfer-encoding: chunked\n\n2\nho\n0\ngrpc-status: 0\n\n")
	if p.call(request).call(request).call(request).set(settingMaxStreams, 3).deliver().conn.CanTakeRequest(nil) {
		t.Error("the worker's limit on streams is ignored")
	}
	p.raw(frameReset, 0, 3, be32(codeRefused)).raw(frameGoAway, 0, 0, be32(5)+be32(0)).deliver()
	for i, want := range []bool{false, true, false, true} {
		if h := p.handlers[i]; h.stream.Refused() != want || (h.gone == 1) != want {
			t.Errorf("stream %d: refused %v, gone %d", h.stream.id, h.stream.Refused(), h.gone)
		}
	}
}

// Django and other WSGI apps take a chunked body for an empty one, and some servers refuse a POST without a length.
func TestSmallBodiesGetALength(t *testing.T) {
	const head, inChunks = "POST / HTTP/1.1\nhost: a\n", "transfer-encoding: chunked\n\n"
	newClient(t).finish(1, post).expectText(head + "content-length: 0\n\n")
	newClient(t).begin(1, get).deliver().raw(frameData, flagEndStream, 1, "").expectText("GET / HTTP/1.1\nhost: a\n\n")
	newClient(t).begin(1, post).deliver().raw(frameData, 0, 1, "hi").deliver().raw(frameData, flagEndStream, 1, "ho").
		expectText(head + "content-length: 4\n\nhiho")
	newClient(t).begin(1, post).raw(frameData, 0, 1, "hi").wait(time.Second).expectText(head + inChunks + "2\nhi\n")
	for _, field := range []string{"expect=100-continue", "content-type=application/grpc-web", "content-type=application/connect+proto"} {
		newClient(t).begin(1, post+"|"+field).expectText(head + strings.Replace(field, "=", ": ", 1) + "\n" + inChunks)
	}
	p := newClient(t).begin(1, post)
	for range 3 {
		p.raw(frameData, 0, 1, strings.Repeat("x", maxFrameSize))
	}
	if got := p.frames(); !strings.HasPrefix(got, "WINDOW") {
		t.Errorf("a large body waits for its end: %q", got)
	}
}
