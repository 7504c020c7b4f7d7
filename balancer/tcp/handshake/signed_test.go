package handshake

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"net"
	"testing"
)

type signingConn struct{ net.Conn }

func (signingConn) Sign(purpose string, message []byte) []byte {
	sum := sha256.Sum256(append([]byte(purpose), message...))
	return sum[:]
}

type layeredConn struct{ net.Conn }

func (c layeredConn) NetConn() net.Conn { return c.Conn }

func TestSignatureHoldsForOneTurn(t *testing.T) {
	stream, p := layeredConn{signingConn{}}, Preamble{App: "shop"}
	for seq, want := range []error{ErrForged, nil, ErrForged} {
		if _, err := Read(bytes.NewReader(Ask(stream, 1, p)), stream, seq); !errors.Is(err, want) {
			t.Errorf("question in turn %d: got %v, want %v", seq, err, want)
		}
		if got, err := Check(stream, seq, Answer(stream, 1, Queued)); !errors.Is(err, want) || err == nil && got != Queued {
			t.Errorf("answer in turn %d: got %d, %v, want %v", seq, got, err, want)
		}
	}
}
