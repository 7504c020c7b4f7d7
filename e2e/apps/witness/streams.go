package main

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
)

const (
	switched    = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
	closeFrame  = "\x88\x00"
	opcodeClose = 8
)

// onWebSocket returns a handler that upgrades the connection, and closes it after serve.
func onWebSocket(serve func(c net.Conn, from *bufio.Reader, r *http.Request)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c, rest, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer c.Close()
		_, err = io.WriteString(c, switched)
		if err != nil {
			return
		}
		serve(c, rest.Reader, r)
	}
}

// echo sends back everything it receives.
func echo(c net.Conn, from *bufio.Reader, _ *http.Request) { _, _ = io.Copy(c, from) }

// countMessages adds a byte to the stored file for each message, and acknowledges it. Frames must be masked, and shorter than 126 bytes.
func countMessages(c net.Conn, from *bufio.Reader, r *http.Request) {
	f, err := os.OpenFile(storedFile(r), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	var header [6]byte
	for {
		_, err = io.ReadFull(from, header[:])
		if err != nil {
			return
		}
		_, err = from.Discard(int(header[1] & 0x7f))
		if err != nil {
			return
		}
		if header[0]&0x0f == opcodeClose {
			_, _ = io.WriteString(c, closeFrame)
			return
		}
		_, _ = f.WriteString(".") // the client misses it otherwise
		_, _ = io.WriteString(c, "\x81\x02ok")
	}
}

// floodMessages fills every buffer on the way to a client that does not read.
func floodMessages(c net.Conn, _ *bufio.Reader, _ *http.Request) {
	flood(c, "\x81\x7e\xff\xff"+strings.Repeat("x", 0xffff))
}

// floodEvents is floodMessages for an event stream.
func floodEvents(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	flood(w, "data: "+strings.Repeat("x", 0xffff)+"\n\n")
}

func flood(w io.Writer, message string) {
	for {
		_, err := io.WriteString(w, message)
		if err != nil {
			return
		}
	}
}

// awaitNews is a long poll for which nothing ever happens.
func awaitNews(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
