package web

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"meshnode/balancer"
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

func TestCloseFrameComesAtTheNextGapBetweenMessages(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		frames, gaps := drawMessages(r)
		socket := &webSocket{stream: balancer.PickResult{}.BecomeStream(balancer.StreamInfo{})}
		askAt := r.IntN(len(frames))
		var got []byte
		for at := 0; at < len(frames); {
			if at == askAt {
				socket.end()
				got = append(got, socket.TakeInsert()...)
			}
			next := min(at+1+r.IntN(1<<r.IntN(17)), len(frames))
			if at < askAt {
				next = min(next, askAt)
			}
			got = append(got, frames[at:][:socket.PassFromB(frames[at:next])]...)
			got, at = append(got, socket.TakeInsert()...), next
		}
		i, _ := slices.BinarySearch(gaps, askAt)
		if !bytes.Equal(got, slices.Concat(frames[:gaps[i]], []byte(closeFrame))) {
			t.Fatalf("seed %d: asked at %d, the client has %d bytes, and the gaps are %v", seed, askAt, len(got), gaps)
		}
	}
}

func TestWorkersOwnCloseFrameIsNotFollowedByAnother(t *testing.T) {
	socket := &webSocket{stream: balancer.PickResult{}.BecomeStream(balancer.StreamInfo{})}
	own := appendFrame(nil, 0x88, 2)
	socket.PassFromB(own[:3])
	socket.end()
	if socket.PassFromB(own[3:]) != 1 || socket.TakeInsert() != nil {
		t.Error("the worker's close frame is cut, or followed by another")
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
