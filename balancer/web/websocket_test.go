package web

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/relay"
)

func appendFrame(b []byte, first byte, size int) []byte {
	switch {
	case size < 126:
		b = append(b, first, byte(size))
	case size < 1<<16:
		b = binary.BigEndian.AppendUint16(append(b, first, 126), uint16(size))
	default:
		b = binary.BigEndian.AppendUint64(append(b, first, 127), uint64(size))
	}
	return append(b, bytes.Repeat([]byte{0x88}, size)...)
}

// drawMessages returns frames, and the offsets at which no message is unfinished.
func drawMessages(r *rand.Rand) (frames []byte, gaps []int) {
	const text, continuation, ping, final = 1, 0, 9, 0x80
	gaps = []int{0}
	for range 8 {
		size := []int{0, 1, 125, 126, 65535, 65536}[r.IntN(6)]
		if r.IntN(3) == 0 {
			frames = appendFrame(appendFrame(appendFrame(frames, text, size), final|ping, 2), final|continuation, 3)
		} else {
			frames = appendFrame(frames, final|text, size)
		}
		gaps = append(gaps, len(frames))
	}
	return frames, gaps
}

func newTestSocket() *webSocket {
	return &webSocket{stream: balancer.PickResult{}.BecomeStream(balancer.StreamInfo{}), wake: func() {}}
}

func TestWebSocketEndsAtTheNextGapBetweenMessages(t *testing.T) {
	for seed := range uint64(300) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			frames, gaps := drawMessages(r)
			socket, askAt := newTestSocket(), r.IntN(len(frames))
			var got []byte
			for at := 0; at < len(frames); {
				if at == askAt {
					socket.end(time.Now().Add(time.Minute))
					socket.Advance()
					time.Sleep(2 * maxLullWait)
				}
				next := min(at+1+r.IntN(1<<r.IntN(17)), len(frames))
				if at < askAt {
					next = min(next, askAt)
				}
				got, at = append(got, frames[at:][:socket.PassFromB(frames[at:next])]...), next
				socket.Advance()
			}
			i, _ := slices.BinarySearch(gaps, askAt)
			if !bytes.Equal(got, frames[:gaps[i]]) || socket.Advance() != relay.StageShut {
				t.Fatalf("seed %d: asked at %d, the client has %d bytes, and the gaps are %v", seed, askAt, len(got), gaps)
			}
		})
	}
}

func TestWorkersOwnCloseFrameIsNotCut(t *testing.T) {
	socket, own := newTestSocket(), appendFrame(nil, 0x88, 2)
	socket.PassFromB(own[:3])
	socket.end(time.Now().Add(time.Minute))
	if socket.Advance() != relay.StageOpen || socket.PassFromB(own[3:]) != 1 {
		t.Error("the worker's close frame is cut")
	}
}

func TestHalfAMessageOfTheClientGetsNoCloseFrameAsItsRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		socket := newTestSocket()
		socket.NoteFromA(appendFrame(nil, 0x81, 20)[:10])
		socket.end(time.Now().Add(time.Minute))
		before := socket.Advance()
		time.Sleep(silenceTimeout)
		if before != relay.StageOpen ||
			socket.Advance() != relay.StageAbandoned ||
			socket.TakeInsert() != nil ||
			socket.IsClosing() {
			t.Errorf("the stages are %d and %d, or the worker gets a frame", before, socket.stage)
		}
	})
}

func TestLullIsBetweenTheReplyAndTheNextMessage(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		pause, silence     time.Duration
		isAnswered, isLull bool
	}{
		{100 * ms, ms, false, false}, {100 * ms, ms, true, true}, {100 * ms, 20 * ms, false, true}, {100 * ms, 90 * ms, true, false},
		{100 * ms, 150 * ms, true, false}, {100 * ms, 3 * time.Second, true, true},
		{time.Minute, 200 * ms, false, false}, {time.Minute, 50 * time.Second, false, true}, {time.Minute, time.Minute, true, false},
	} {
		var r rhythm
		start := time.Now()
		r.noteClient(start)
		r.noteClient(start.Add(c.pause - ms))
		r.noteClient(start.Add(c.pause)) // the same burst
		if c.isAnswered {
			r.noteWorker()
		}
		if r.isLull(start.Add(c.pause+c.silence)) != c.isLull {
			t.Errorf("wrong for %+v", c)
		}
	}
}

func TestGapsBetweenEvents(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, "data: a\n\n": true, "data: a\r\n\r\n": true, "data: a\r\r": true, ": ping\n": true, "data: a\n\n:\n": true,
		"data: a\n": false, "data: a\r\n": false, "data: a\n\nid": false, "data: a\n: ping\n": false, ": pi": false,
	} {
		for split := range len(text) + 1 {
			var s eventScanner
			s.scan([]byte(text[:split]))
			s.scan([]byte(text[split:]))
			if s.isBetweenEvents() != want {
				t.Errorf("%q, split at %d: got %v", text, split, !want)
			}
		}
	}
}
