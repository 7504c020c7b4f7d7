package logs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The access log is returned only when a query asks for it, never among worker output. It has every line written before it was closed.
func TestJournal(t *testing.T) {
	b, _ := openBook(t)
	j := b.OpenAccessLog("shop")
	f := b.Follow(Query{Stream: StreamAccess})
	defer f.Close()
	j.Write([]byte("first"))
	if lines, err := f.Next(t.Context()); err != nil ||
		len(lines) != 1 ||
		lines[0].Text != "first" ||
		lines[0].Stream != StreamAccess {
		t.Errorf("%+v %v", lines, err)
	}
	long := strings.Repeat("x", 1000)
	for i := range 100 {
		j.Write([]byte(fmt.Sprint(i, long)))
	}
	j.Close()
	j.Write([]byte("too late"))
	j.Close()
	read := func(stream string) (n int, last string) {
		t.Helper()
		if err := b.Read(t.Context(), Query{Apps: []string{"shop"}, Stream: stream, Lines: 1000}, func(l Line) error {
			n, last = n+1, l.Text
			return nil
		}); err != nil {
			t.Error(err)
		}
		return n, last
	}
	for deadline := time.Now().Add(5 * time.Second); ; {
		n, last := read(StreamAccess)
		if n == 101 && last == fmt.Sprint(99, long) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d lines, the last %.20q", n, last)
		}
	}
	if n, last := read(""); n != 0 {
		t.Errorf("%d lines of workers, such as %.20q", n, last)
	}
}

// Requests that finish after the log store has closed still reach the access log.
func TestJournalOutlivesTheBook(t *testing.T) {
	b, dir := openBook(t)
	before := b.OpenAccessLog("shop")
	before.Write([]byte("first"))
	done := make(chan struct{})
	go func() {
		b.Close()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Fatal("the book waits for a journal")
	}
	before.Write([]byte("second"))
	before.Close()
	after := b.OpenAccessLog("shop")
	after.Write([]byte("third"))
	after.Close()
	files, err := filepath.Glob(filepath.Join(dir, "shop*", "all-access.log"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(string(text)) {
		got = append(got, strings.TrimSpace(line[len(timeFormat):]))
	}
	if strings.Join(got, " ") != "first second third" {
		t.Errorf("%q", text)
	}
}
