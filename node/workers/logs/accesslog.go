package logs

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// Lines are batched up to this delay or size, because every batch wakes the goroutine that writes the file.
const (
	accessFlushDelay = 200 * time.Millisecond
	accessFlushBytes = 32 << 10
)

const maxDetachedBytes = 1 << 20

// AccessLog records an app's requests on this node. It is stored, capped and read like worker output, but shown only when asked for.
//
// Requests can outlive the log store (Book), during shutdown or in the old process after an upgrade. The AccessLog is then detached: it
// appends to the file directly, reopening it by name because the next node process may rotate it.
type AccessLog struct {
	sink *sink         // writes to the log store's files and to live readers
	set  *accessLogSet // the app's open access logs (app.journals)
	path string

	mu       sync.Mutex // guards the fields below
	lines    []byte     // not yet flushed
	timer    *time.Timer
	detached bool // the log store is closed
	closed   bool
}

// OpenAccessLog opens the access log of the named app, one file for all workers (mergedSlot). The caller must close it.
func (b *Book) OpenAccessLog(name string) *AccessLog {
	a := b.app(name)
	path := filepath.Join(a.dir, mergedSlot+"-"+StreamAccess+".log")
	l := &AccessLog{sink: &sink{book: b, app: name, stream: StreamAccess}, set: &a.journals, path: path}
	b.mu.Lock()
	defer b.mu.Unlock()
	if l.detached = b.closed; !l.detached {
		l.sink.files = []*file{b.acquire(a, path, false)}
		l.set.add(l)
	}
	return l
}

type accessLogSet struct {
	mu   sync.Mutex
	open []*AccessLog
}

func (s *accessLogSet) list() []*AccessLog {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.open)
}

func (s *accessLogSet) add(l *AccessLog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = append(s.open, l)
}

func (s *accessLogSet) remove(l *AccessLog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(other *AccessLog) bool { return other == l })
}

// Write adds a line, given without a newline. It never waits for the disk: lines are dropped if the disk is too slow, and after Close.
func (l *AccessLog) Write(line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
		return
	case len(l.lines) == 0 && l.timer == nil:
		l.timer = time.AfterFunc(accessFlushDelay, l.flush)
	case len(l.lines) == 0:
		l.timer.Reset(accessFlushDelay)
	}
	if l.detached && len(l.lines)+len(line) > maxDetachedBytes {
		l.sink.book.lost.Add(1)
		return
	}
	if l.lines = append(append(l.lines, line...), '\n'); len(l.lines) >= accessFlushBytes && !l.detached {
		l.writeToStore()
	}
}

func (l *AccessLog) flush() {
	l.mu.Lock()
	if l.detached {
		lines := l.lines
		l.lines = nil
		l.mu.Unlock()
		l.appendToFile(lines) // without the lock: Write must not wait for the disk
		return
	}
	defer l.mu.Unlock()
	l.writeToStore()
}

// writeToStore passes the buffered lines to the log store through a pen, the sink's batch writer. The caller must hold l.mu.
func (l *AccessLog) writeToStore() {
	if len(l.lines) == 0 {
		return
	}
	var batch pen
	l.sink.open(&batch)
	defer batch.close()
	for line := range bytes.Lines(l.lines) {
		batch.put(line[:len(line)-1])
	}
	l.lines = l.lines[:0]
}

func (l *AccessLog) appendToFile(lines []byte) {
	if len(lines) == 0 {
		return
	}
	date := time.UnixMicro(l.sink.book.stamp()).UTC().Format(timeFormat) + " "
	var out []byte
	for line := range bytes.Lines(lines) {
		out = append(append(out, date...), line...)
	}
	f, err := os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err == nil {
		_, err = f.Write(out)
		f.Close()
	}
	if err != nil {
		l.sink.book.log.Warn("the last requests are not in the access log", "app", l.sink.app, "err", err)
	}
}

func (l *AccessLog) detach() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && !l.detached {
		l.flushAndRelease()
		l.detached = true
	}
}

// flushAndRelease flushes the buffer and returns the file to the log store. The caller must hold l.mu.
func (l *AccessLog) flushAndRelease() {
	l.writeToStore()
	for _, f := range l.sink.files {
		l.sink.book.release(f)
	}
}

// Close flushes the buffered lines and closes the log.
func (l *AccessLog) Close() {
	l.set.remove(l)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.closed = true
	if l.timer != nil {
		l.timer.Stop()
	}
	if l.detached {
		l.appendToFile(l.lines)
	} else {
		l.flushAndRelease()
	}
}

func (q Query) wantsStream(stream string) bool {
	if q.Stream == "" {
		return stream != StreamAccess
	}
	return q.Stream == stream
}

func isStream(name string) bool {
	return slices.Contains([]string{StreamOut, StreamErr, StreamAccess}, name)
}
