package logs

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// How long lines of a Journal wait for others, and how many bytes of them at most: each gulp costs the wake-up of who writes the file.
const (
	journalWait  = 200 * time.Millisecond
	journalBytes = 32 << 10
)

// lateBytes is how much a Journal keeps that writes its file itself, until its timer has written it.
const lateBytes = 1 << 20

// Journal is a stream of an app that this process writes itself: one line for each request that came in here. It is kept, capped and read back like what workers print, but
// shown only to those who ask for it.
//
// Requests outlive the book: when the node stops, peers still answer some, and after an upgrade the former process still carries some. From then on the journal
// appends its lines to the file by itself, by the file's name, since a successor may rotate it.
type Journal struct {
	to   *sink
	of   *journals
	path string

	mu    sync.Mutex // guards all below
	lines []byte     // not yet given to the file
	timer *time.Timer
	late  bool // the book is closed
	over  bool
}

// Journal opens the journal of an app. Close it.
func (b *Book) Journal(name string) *Journal {
	a := b.app(name)
	path := filepath.Join(a.dir, mergedSlot+"-"+StreamAccess+".log")
	j := &Journal{to: &sink{book: b, app: name, stream: StreamAccess}, of: &a.journals, path: path}
	b.mu.Lock()
	defer b.mu.Unlock()
	if j.late = b.closed; !j.late {
		j.to.files = []*file{b.acquire(a, path, false)}
		j.of.add(j)
	}
	return j
}

// journals are the open journals of an app.
type journals struct {
	mu   sync.Mutex
	open []*Journal
}

func (o *journals) all() []*Journal {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.open)
}

func (o *journals) add(j *Journal) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.open = append(o.open, j)
}

func (o *journals) remove(j *Journal) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.open = slices.DeleteFunc(o.open, func(other *Journal) bool { return other == j })
}

// Write adds a line, without its end. It does not wait for the disk: where that is too slow, lines are dropped, as those of workers are. What comes after Close is not
// written.
func (j *Journal) Write(line []byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case j.over:
		return
	case len(j.lines) == 0 && j.timer == nil:
		j.timer = time.AfterFunc(journalWait, j.flush)
	case len(j.lines) == 0:
		j.timer.Reset(journalWait)
	}
	if j.late && len(j.lines)+len(line) > lateBytes {
		j.to.book.lost.Add(1)
		return
	}
	if j.lines = append(append(j.lines, line...), '\n'); len(j.lines) >= journalBytes && !j.late {
		j.pass()
	}
}

func (j *Journal) flush() {
	j.mu.Lock()
	if j.late {
		lines := j.lines
		j.lines = nil
		j.mu.Unlock()
		j.add(lines) // without the lock: Write must not wait for the disk
		return
	}
	defer j.mu.Unlock()
	j.pass()
}

// pass gives the file what there is. The mutex is held.
func (j *Journal) pass() {
	if len(j.lines) == 0 {
		return
	}
	var p pen
	j.to.open(&p)
	defer p.close()
	for line := range bytes.Lines(j.lines) {
		p.put(line[:len(line)-1])
	}
	j.lines = j.lines[:0]
}

// add appends lines to the file without the book.
func (j *Journal) add(lines []byte) {
	if len(lines) == 0 {
		return
	}
	date := time.UnixMicro(j.to.book.stamp()).UTC().Format(timeFormat) + " "
	var out []byte
	for line := range bytes.Lines(lines) {
		out = append(append(out, date...), line...)
	}
	f, err := os.OpenFile(j.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err == nil {
		_, err = f.Write(out)
		f.Close()
	}
	if err != nil {
		j.to.book.log.Warn("the last requests are not in the access log", "app", j.to.app, "err", err)
	}
}

// part has the journal go on without the book, which closes. What was written before gets into the file by the book.
func (j *Journal) part() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.over && !j.late {
		j.release()
		j.late = true
	}
}

// release gives the book's file what there is, and then the file back. The mutex is held.
func (j *Journal) release() {
	j.pass()
	for _, f := range j.to.files {
		j.to.book.release(f)
	}
}

// Close ends writing. What was written before gets into the file.
func (j *Journal) Close() {
	j.of.remove(j)
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.over {
		return
	}
	j.over = true
	if j.timer != nil {
		j.timer.Stop()
	}
	if j.late {
		j.add(j.lines)
	} else {
		j.release()
	}
}

// hears reports whether a query wants a stream.
func (q Query) hears(stream string) bool {
	if q.Stream == "" {
		return stream != StreamAccess
	}
	return q.Stream == stream
}

func isStream(name string) bool {
	return slices.Contains([]string{StreamOut, StreamErr, StreamAccess}, name)
}
