package crowd

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// Host is the name of the site.
const Host = "shop.test"

// A client's frames are masked. A mask of zeros leaves the payload as it is.
const (
	messageFrame = "\x81\x81\x00\x00\x00\x00x"
	closeFrame   = "\x88\x80\x00\x00\x00\x00"
)

// Socket is the client's side of a WebSocket whose messages are short.
type Socket struct {
	conn   io.ReadWriteCloser
	reader *bufio.Reader
}

// CloseError is what Receive returns for a close frame.
type CloseError struct{ Code int }

func (e CloseError) Error() string { return fmt.Sprint("closed with the code ", e.Code) }

// NewSocket takes a connection whose handshake is over.
func NewSocket(conn io.ReadWriteCloser) *Socket {
	return &Socket{conn: conn, reader: bufio.NewReaderSize(conn, 256)}
}

// Upgrade opens a WebSocket on conn, and closes conn if that fails.
func Upgrade(conn net.Conn, host string) (*Socket, error) {
	s := NewSocket(conn)
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	_, _ = fmt.Fprintf(conn, "GET /live HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n", host) // an error recurs in the read
	response, err := http.ReadResponse(s.reader, nil) //nolint:bodyclose // it ends with the connection
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	if response.StatusCode != http.StatusSwitchingProtocols {
		return nil, errors.Join(errors.New(response.Status), conn.Close())
	}
	return s, conn.SetDeadline(time.Time{})
}

// Send sends a message of one byte.
func (s *Socket) Send() error {
	_, err := io.WriteString(s.conn, messageFrame)
	return err
}

// Receive returns the next message.
func (s *Socket) Receive() ([]byte, error) {
	var header [2]byte
	_, err := io.ReadFull(s.reader, header[:])
	if err != nil {
		return nil, err
	}
	payload := make([]byte, header[1])
	_, err = io.ReadFull(s.reader, payload)
	if err != nil {
		return nil, err
	}
	if header[0] == closeFrame[0] {
		var code [2]byte // 0 if it has none
		copy(code[:], payload)
		return nil, CloseError{int(binary.BigEndian.Uint16(code[:]))}
	}
	return payload, nil
}

// Close ends the connection without a close frame.
func (s *Socket) Close() { _ = s.conn.Close() }
