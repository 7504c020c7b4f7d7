package api

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
)

// Frame kinds of a session, a remote process's I/O. A frame is a kind byte, a big-endian uint32 length and data. Unknown kinds are skipped.
const (
	frameStdin     = 'i'
	frameStdinEOF  = 'z'
	frameResize    = 'w' // a WindowSize
	frameStdout    = 'o'
	frameStderr    = 'e'
	frameKeepAlive = 'a'
	frameResult    = 'r' // final frame on success
	frameFailure   = 'f' // final frame on failure: an Error
)

const maxFrameBytes = 32 << 10

// frameWriter lets several goroutines write frames to one connection.
type frameWriter struct {
	mu      sync.Mutex
	conn    io.Writer
	onError func() // called when a write fails; may be nil
}

func (w *frameWriter) writeFrame(kind byte, data []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, err := w.conn.Write(append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(data))), data...))
	if err != nil && w.onError != nil {
		w.onError()
	}
	return err
}

func (w *frameWriter) writeJSON(kind byte, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return w.writeFrame(kind, data)
}

type frameStream struct {
	frames *frameWriter
	kind   byte
}

func (s frameStream) Write(b []byte) (n int, err error) {
	for part := range slices.Chunk(b, maxFrameBytes) {
		if err := s.frames.writeFrame(s.kind, part); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

func readFrame(r io.Reader) (kind byte, data []byte, err error) {
	var header [5]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size > maxBody {
		return 0, nil, fmt.Errorf("a frame has %d bytes, at most %d are allowed", size, maxBody)
	}
	data = make([]byte, size)
	_, err = io.ReadFull(r, data)
	return header[0], data, err
}
