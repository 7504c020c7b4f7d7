package random

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"
)

// Frames of a client, with a mask of zeros (RFC 6455, 5.2).
const (
	textFrame   = "\x81\x82\x00\x00\x00\x00hi"
	closeFrame  = "\x88\x80\x00\x00\x00\x00"
	opcodeClose = 8
)

const messageInterval = 50 * time.Millisecond

// visitTalking sends messages on a WebSocket. That may end at any time, with or without a close frame, but the worker must get all that was
// sent before the client saw the end.
func visitTalking(v visit) error {
	name := rand.Text()
	c, from, err := v.openWebSocket("/messages/" + name)
	if err != nil {
		return err
	}
	defer c.Close()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		skipMessages(from)
	}()
	sent := v.talk(c, ended)
	_, _ = io.WriteString(c, closeFrame) // the connection may be gone
	<-ended
	return retry(drainTimeout, func() error {
		marks, err := os.ReadFile(filepath.Join(v.clients.store, name))
		if err != nil {
			return err
		}
		if len(marks) != sent {
			return fmt.Errorf("the worker got %d of %d messages", len(marks), sent)
		}
		return nil
	})
}

// talk returns how many messages it has sent.
func (v visit) talk(c net.Conn, ended <-chan struct{}) (sent int) {
	for begun := time.Now(); time.Since(begun) < connLifetime && v.clients.ctx.Err() == nil; sent++ {
		time.Sleep(messageInterval)
		select {
		case <-ended:
			return sent
		default:
		}
		_, err := io.WriteString(c, textFrame)
		if err != nil {
			return sent
		}
	}
	return sent
}

// skipMessages reads short frames up to a close frame or the end of the connection.
func skipMessages(from *bufio.Reader) {
	var header [2]byte
	for {
		_, err := io.ReadFull(from, header[:])
		if err != nil || header[0]&0x0f == opcodeClose {
			return
		}
		_, _ = from.Discard(int(header[1])) // any error recurs on the next read
	}
}
