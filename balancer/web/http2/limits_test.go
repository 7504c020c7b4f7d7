package http2

import (
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/balancer/web/http1"
)

func TestFloodsEndTheConnection(t *testing.T) {
	large := "|x=" + strings.Repeat("x", 3000)
	for name, step := range map[string]func(p *peer, id uint32){
		"rapid reset":      func(p *peer, id uint32) { p.finish(id, get).deliver().raw(frameReset, 0, id, be32(codeCancel)) },
		"made you reset":   func(p *peer, id uint32) { p.finish(id, get).deliver().raw(frameWindowUpdate, 0, id, be32(0)) },
		"settings":         func(p *peer, _ uint32) { p.raw(frameSettings, 0, 0, "") },
		"ping":             func(p *peer, _ uint32) { p.raw(framePing, 0, 0, "12345678") },
		"empty data":       func(p *peer, _ uint32) { p.raw(frameData, 0, 1, "") },
		"priority":         func(p *peer, id uint32) { p.raw(framePriority, 0, id, "12345") },
		"unknown frames":   func(p *peer, _ uint32) { p.raw(0xf0, 0, 0, "") },
		"window updates":   func(p *peer, _ uint32) { p.raw(frameWindowUpdate, 0, 0, be32(5000)) },
		"zero windows":     func(p *peer, id uint32) { p.set(settingInitialWindow, 0).finish(id, get) },
		"too many streams": func(p *peer, id uint32) { p.finish(id, get) },
		"header bombs":     func(p *peer, id uint32) { p.finish(id, get+strings.Repeat(large, 100)) },
		"continuation": func(p *peer, id uint32) {
			if id == 3 {
				p.raw(frameHeaders, 0, 3, "")
			}
			p.raw(frameContinuation, 0, 3, "")
		},
	} {
		p := newClient(t).begin(1, post)
		for i := uint32(0); i < 1100 && p.deliver().conn.Err() == nil; i++ {
			step(p, 3+2*i)
		}
		if !strings.HasSuffix(p.frames(), "ENHANCE_YOUR_CALM") || p.loop.Stats.Floods.Load() != 1 {
			t.Errorf("%s: the connection's error is %v", name, p.conn.Err())
		}
	}
}

// newStarvedClient returns a client that has sent 100 requests with a zero flow-control window, so the first responses are blocked.
func newStarvedClient(t *testing.T) *peer {
	t.Helper()
	p := newClient(t).set(settingInitialWindow, 0)
	for i := range uint32(100) {
		p.finish(1+2*i, get)
		if p.deliver(); len(p.handlers) > int(i) {
			p.write("HTTP/1.1 200 \r\nContent-Length: 2\r\n\r\nok")
		}
	}
	if len(p.wait(time.Second).handlers) != maxStarved || p.conn.Err() != nil {
		t.Fatalf("%d requests reached a worker; the connection's error is %v", len(p.handlers), p.conn.Err())
	}
	return p
}

func TestRequestsWithoutAWindowTakeTurns(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(*peer)
		more int
	}{
		"an answer is taken":          {func(p *peer) { p.raw(frameWindowUpdate, 0, 1, be32(2)) }, 1},
		"an answer is cancelled":      {func(p *peer) { p.raw(frameReset, 0, 1, be32(codeCancel)) }, 1},
		"a waiting request's window":  {func(p *peer) { p.raw(frameWindowUpdate, 0, 199, be32(defaultWindow)) }, 1},
		"all windows, by one setting": {func(p *peer) { p.set(settingInitialWindow, defaultWindow) }, 100 - maxStarved},
	} {
		p := newStarvedClient(t)
		c.do(p)
		if more := len(p.deliver().handlers) - maxStarved; more != c.more || p.conn.Err() != nil {
			t.Errorf("%s: %d more requests reached a worker, want %d; the connection's error is %v", name, more, c.more, p.conn.Err())
		}
	}
}

func TestOpeningEachWindowIsNoFlood(t *testing.T) {
	p := newClient(t).set(settingInitialWindow, 0)
	for i := range uint32(200) {
		p.finish(1+2*i, get).raw(frameWindowUpdate, 0, 1+2*i, be32(defaultWindow))
	}
	if err := p.deliver().conn.Err(); err != nil {
		t.Error(err)
	}
}

// Long polls and event streams hold no bytes, and must not keep the client's other requests waiting.
func TestQuietAnswersGiveUpTheirTurn(t *testing.T) {
	p := newClient(t).set(settingInitialWindow, 500)
	for i := range uint32(maxStarved + 1) {
		p.finish(1+2*i, get)
	}
	if before, after := len(p.deliver().handlers), len(p.wait(time.Second).handlers); before != maxStarved || after != maxStarved+1 {
		t.Errorf("%d requests reached a worker at once, and %d after a second", before, after)
	}
}

func TestAnswersThatAreNeverTakenEndTheConnection(t *testing.T) {
	p := newClient(t)
	for i := range uint32(MaxStreams) {
		p.finish(1+2*i, get).write("HTTP/1.1 200 \r\nContent-Length: 999999\r\n\r\n" + strings.Repeat("x", 10000))
	}
	if p.wait(stallGrace).conn.Err() != nil || p.wait(5*time.Second).loop.Stats.Floods.Load() != 1 {
		t.Errorf("after %s: %v", p.now, p.conn.Err())
	}
}

func TestBusyClientsAreNoFlood(t *testing.T) {
	p := newClient(t).begin(1, post+"|content-length=9").write(chunked)
	for range 5000 { // as gRPC for Go measures the bandwidth
		p.write("1\r\nx\r\n").raw(frameWindowUpdate, 0, 0, be32(1)).raw(framePing, 0, 0, "12345678")
	}
	id := uint32(3)
	for range 20 { // a user leaves a page with 200 pictures every five seconds
		for range 200 {
			p.finish(id, get).deliver().raw(frameReset, 0, id, be32(codeCancel))
			id += 2
		}
		p.wait(5 * time.Second)
	}
	if err := p.conn.Err(); err != nil {
		t.Error(err)
	}
}

// A map cancels its tiles while the user drags it, and a gRPC client its calls while a service hangs.
func TestCancelledRequests(t *testing.T) {
	for perSecond, isFlood := range map[int]bool{400: false, 2000: true} {
		p, id := newClient(t), uint32(1)
		for range 150 {
			first := id
			for range perSecond / 10 {
				p.finish(id, get).raw(frameWindowUpdate, 0, id, be32(12<<20)) // as Firefox does
				id += 2
			}
			p.deliver().now += 100 * time.Millisecond
			p.conn.Tick(time.Hour)
			for ; first < id; first += 2 {
				p.raw(frameReset, 0, first, be32(codeCancel))
			}
		}
		if err := p.deliver().conn.Err(); (err != nil) != isFlood {
			t.Errorf("%d a second: %v", perSecond, err)
		}
	}
}

// Whatever a client sends, it gets valid frames, and each stream delivers at most one request.
func FuzzServer(f *testing.F) {
	seed := newClient(f).finish(1, get+"|cookie=a").begin(3, call+"|grpc-timeout=1S").raw(frameData, 0, 3, "hi").finish(3,
		"a=b").set(settingInitialWindow, 1)
	seed.begin(5, post+"|content-length=1").raw(frameData, flagEndStream, 5, "x").raw(frameWindowUpdate, 0, 1, be32(9)).raw(frameReset,
		0, 3, be32(8))
	f.Add(seed.toConn.Bytes())
	f.Fuzz(func(t *testing.T, sent []byte) {
		p := newClient(t)
		for part := range slices.Chunk(sent, 50) {
			known := len(p.handlers)
			p.toConn.Write(part)
			for _, h := range p.wait(time.Millisecond).handlers[known:] {
				_ = h.stream.Write([]byte(chunked + "5\r\nhello\r\n")) // the stream may be reset
			}
		}
		p.frames()
		for _, h := range p.handlers {
			if rest := afterRequest(h.text); len(rest) > 0 {
				t.Errorf("%q follows the request in %q", rest, h.text)
			}
		}
	})
}

func afterRequest(text []byte) []byte {
	var r http1.Request
	n, _, refusal := http1.FindHeaderEnd(text, 0, http1.MaxHeaderBytes)
	if refusal != nil || n == 0 || r.Parse(text[:n]) != nil {
		return nil
	}
	if r.Body != http1.Chunked {
		return text[min(int64(len(text)), int64(n)+r.Size):]
	}
	if _, after, _, refusal := new(http1.ChunkDecoder).Decode(nil, text[n:]); refusal == nil {
		return after
	}
	return nil
}

// Whatever a worker sends, it gets valid frames, and every stream ends once.
func FuzzClient(f *testing.F) {
	seed := newWorker(f).begin(1, ":status=200").raw(frameData, 0, 1, "ho").finish(1, "grpc-status=0").raw(frameGoAway, 0, 0,
		be32(1)+be32(0))
	f.Add(seed.toConn.Bytes())
	f.Fuzz(func(t *testing.T, sent []byte) {
		p := newWorker(t).set(settingInitialWindow, 1).call("POST / HTTP/1.1\r\nContent-Length: 9\r\n\r\nhello").call("HEAD / HTTP/1.1\r\nHost: a\r\n\r\n")
		p.toConn.Write(sent)
		p.wait(time.Second).frames()
	})
}
