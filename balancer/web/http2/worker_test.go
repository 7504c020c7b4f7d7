package http2

import (
	"strings"
	"testing"
	"time"
)

const (
	callRequest  = "POST /m HTTP/1.1\r\nHost: a\r\nContent-Type: application/grpc\r\n"
	callResponse = "HTTP/1.1 200 \r\nContent-Type: application/grpc\r\nTransfer-Encoding: chunked\r\n\r\n"
	callHeaders  = ":status=200|content-type=application/grpc"
)

// Node.js refuses new streams on a connection that holds 10 MB of responses.
func TestNoCallJoinsASlowReader(t *testing.T) {
	p := newWorker(t).call(callRequest+"\r\n").begin(1, callHeaders)
	p.paused = true
	for i := range 3 {
		if !p.deliver().conn.CanTakeRequest(nil) {
			t.Fatalf("no room after %d frames", i)
		}
		p.raw(frameData, 0, 1, strings.Repeat("x", maxFrameSize))
	}
	if p.deliver().conn.CanTakeRequest(nil) {
		t.Error("a call may join an answer that has used up its window")
	}
	p.paused = false
	if p.last().Ready(); !p.conn.CanTakeRequest(nil) {
		t.Error("no room although the answer is read")
	}
}

func TestResetAtTheDeadline(t *testing.T) {
	p := newWorker(t).call(callRequest+"Grpc-Timeout: 1S\r\n\r\n").wait(time.Second).raw(frameReset, 0, 1, be32(codeCancel))
	if text := string(p.deliver().last().text); !strings.Contains(text, "grpc-status: 4\r\n") {
		t.Errorf("%q", text)
	}
}

// The first call is sent before the worker has announced its header limit.
func TestWorkerEndsConnectionForLargeMetadata(t *testing.T) {
	p := newWorker(t).call(callRequest+"A: "+strings.Repeat("x", 9000)+"\r\n\r\n").set(settingMaxHeaderList, 8192).deliver()
	if p.conn.Close(); !strings.Contains(string(p.last().text), "grpc-status: 8\r\n") {
		t.Errorf("%q", p.last().text)
	}
}

func TestCallMayPauseBeforeItsEnd(t *testing.T) {
	p := newClient(t).set(settingInitialWindow, 2).finish(1, call).write(callResponse + "5\r\nhello\r\n0\r\ngrpc-status: 0\r\n\r\n")
	p.expect("SETTINGS; " + callHeaders + "; DATA he").last().stream.Close(false)
	p.wait(time.Hour).expect("")
	p.full = true // as if the client's process were suspended
	p.wait(time.Hour).expect("")
	p.full = false
	p.raw(frameWindowUpdate, 0, 1, be32(3)).expect("DATA llo; grpc-status=0 END")
}

// A busy stream must not take each update of the connection's window.
func TestStreamsTakeTurnsAtTheWindow(t *testing.T) {
	p := newClient(t).set(settingInitialWindow, maxInt31)
	p.finish(1, get).write("HTTP/1.1 200 \r\nContent-Length: 99999\r\n\r\n" + strings.Repeat("a", defaultWindow+10))
	p.finish(3, get).write("HTTP/1.1 200 \r\nContent-Length: 2\r\n\r\nbb").frames()
	for _, want := range []string{"DATA a", "DATA b", "DATA a", "DATA b END"} {
		p.raw(frameWindowUpdate, 0, 0, be32(1)).expect(want)
	}
}

func TestOnlyCallsMayPause(t *testing.T) {
	p := newClient(t).finish(1, call).write(callResponse+"0\r\ngrpc-status: 0\r\n\r\n").wait(time.Second).finish(3, get).write(chunked)
	p.full = true
	if p.wait(stallTimeout).conn.Err() == nil {
		t.Error("a download that is not read stays open, because its connection once had a call")
	}
}

func TestPausedClientCannotGatherPings(t *testing.T) {
	p := newClient(t).finish(1, call).write(callResponse)
	p.full = true
	for range 2 * maxFloodScore {
		p.raw(framePing, 0, 0, "12345678").wait(time.Second)
	}
	if p.conn.Err() == nil {
		t.Error("the connection is still open")
	}
}

func TestTimeToFinishARefusedUpload(t *testing.T) {
	refused := func() *peer {
		p := newClient(t).begin(1, post+"|content-length=999999").write("HTTP/1.1 413 \r\nContent-Length: 0\r\n\r\n")
		p.last().stream.Close(false)
		return p.expect(":status=413|content-length=0 END").wait(time.Second/2).raw(frameData, 0, 1, "x")
	}
	refused().wait(uploadPause - time.Second).expect("").wait(time.Second).expect("RST 1 NO_ERROR")
	p := refused()
	for p.now < uploadTimeout-time.Second {
		p.wait(time.Second).raw(frameData, 0, 1, "x").expect("")
	}
	p.wait(time.Second).expect("RST 1 NO_ERROR")
}
