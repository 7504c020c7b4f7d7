package handshake

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
)

// signer is a stream in plain text whose two ends share a secret. What the nodes say to each other on it, before it is a client's, is followed
// by a MAC, which no other stream can have.
type signer interface {
	// Sign returns the MAC of a message: HMAC-SHA256.
	Sign(purpose string, message []byte) []byte
}

// What a MAC is for.
const (
	signPreamble = "preamble"
	signAnswer   = "answer"
)

// turned is what a MAC is for in the given question on its stream, of which the first is 0: what was said to one means nothing in the next.
func turned(purpose string, turn int) string {
	if turn == 0 {
		return purpose
	}
	return purpose + " " + strconv.Itoa(turn)
}

// ErrForged means that a signed stream says what was not signed.
var ErrForged = errors.New("the signature does not match")

// signerOf is the signer among the layers of a stream, if there is one.
func signerOf(stream net.Conn) (signer, bool) {
	for {
		if s, ok := stream.(signer); ok {
			return s, true
		}
		below, ok := stream.(interface{ NetConn() net.Conn })
		if !ok {
			return nil, false
		}
		stream = below.NetConn()
	}
}

// signed appends a message's MAC to it, on a stream that has them.
func signed(stream net.Conn, purpose string, message []byte) []byte {
	if s, ok := signerOf(stream); ok {
		return append(message, s.Sign(purpose, message)...)
	}
	return message
}

// MACSize is the length of the MAC behind each message on a stream (bytes), 0 where there is none.
func MACSize(stream net.Conn) int {
	if _, ok := signerOf(stream); ok {
		return sha256.Size
	}
	return 0
}

// validMAC reports whether a MAC is the message's, or none is wanted.
func validMAC(stream net.Conn, purpose string, message, mac []byte) bool {
	s, ok := signerOf(stream)
	return !ok || hmac.Equal(mac, s.Sign(purpose, message))
}

// Ask is the how-manieth question on a stream, from 0: whether the other side takes the connection that p describes.
func Ask(stream net.Conn, turn int, p Preamble) []byte {
	return signed(stream, turned(signPreamble, turn), p.Append(nil))
}

// Read reads a question from r, which is the stream or what was said on it, and no byte more. Errors: ErrLine, ErrPreamble, ErrForged, or what reading says.
func Read(r io.Reader, stream net.Conn, turn int) (Preamble, error) {
	p, err := read(r)
	if err != nil {
		return p, err
	}
	mac := make([]byte, MACSize(stream))
	if _, err := io.ReadFull(r, mac); err != nil {
		return p, fmt.Errorf("read the signature: %w", err)
	}
	if !validMAC(stream, turned(signPreamble, turn), p.Append(nil), mac) {
		return p, ErrForged
	}
	return p, nil
}

// Answer is what is said to the how-manieth question.
func Answer(stream net.Conn, turn int, said byte) []byte {
	return signed(stream, turned(signAnswer, turn), []byte{said})
}

// Check returns what an answer says, or ErrForged.
func Check(stream net.Conn, turn int, b []byte) (said byte, err error) {
	if len(b) != 1+MACSize(stream) || !validMAC(stream, turned(signAnswer, turn), b[:1], b[1:]) {
		return 0, ErrForged
	}
	return b[0], nil
}
