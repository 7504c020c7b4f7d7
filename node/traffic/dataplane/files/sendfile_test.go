package files

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
)

// serveFilm returns a function that asks for a file which is larger than any socket's buffer, always on the same connection.
func serveFilm(t *testing.T) (path string, film []byte, get func(header string) *http.Response) {
	t.Helper()
	path, film = filepath.Join(t.TempDir(), "film.mp4"), make([]byte, 20<<20)
	rand.Read(film)
	err := os.WriteFile(path, film, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	server := New()
	t.Cleanup(func() { server.Close() })
	fd, err := server.Connect(Source{Folder: NewFolder(filepath.Dir(path), nil)})
	if err != nil {
		t.Fatal(err)
	}
	conn := os.NewFile(uintptr(fd), "client")
	t.Cleanup(func() { conn.Close() })
	responses := bufio.NewReader(conn)
	return path, film, func(header string) *http.Response {
		_, writeErr := conn.WriteString("GET /film.mp4 HTTP/1.1\r\nHost: shop\r\n" + header + "\r\n")
		resp, err := http.ReadResponse(responses, nil)
		if err != nil || writeErr != nil {
			t.Fatal(writeErr, err)
		}
		return resp
	}
}

func TestLargeFileAndItsRangesArriveWhole(t *testing.T) {
	_, film, get := serveFilm(t)
	for header, want := range map[string][]byte{
		"":                                 film,
		"Range: bytes=1000001-9000000\r\n": film[1000001:9000001],
		"Range: bytes=-70000\r\n":          film[len(film)-70000:],
	} {
		resp := get(header)
		got, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%q: %d of %d bytes: %v", header, len(got), len(want), err)
		}
	}
}

func TestFileThatShrinksWhileItIsSentDoesNotLookComplete(t *testing.T) {
	path, film, get := serveFilm(t)
	resp := get("")
	defer resp.Body.Close()
	err := os.Truncate(path, int64(len(film)/2))
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
}
