package api

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// echo answers with what it has read. With the parameter fail it fails after that, and with refuse before it reads.
func (f *fake) echo(_ context.Context, r Request, in io.Reader, out io.Writer) error {
	if f.err != nil {
		return f.err
	} else if r.Has("refuse") {
		return Errorf(CodeConflict, "", "not now")
	}
	all, err := io.ReadAll(in)
	if err == nil {
		_, err = out.Write(all)
	}
	if r.Has("fail") {
		return Errorf(CodeFailed, "", "the disk is gone")
	}
	return err
}

func TestTransfer(t *testing.T) {
	_, client, _ := serve(t, newFake(), true)
	large := strings.Repeat("0123456789", maxBody)
	for query, want := range map[string]string{"": "", "fail": "the disk is gone", "refuse": "not now"} {
		var got bytes.Buffer
		err := client.Transfer(t.Context(), OpRestoreShared, Transfer{Parts: []string{"b"}, Query: query, Send: strings.NewReader(large),
			Read: func(answer io.Reader) error { _, err := got.ReadFrom(answer); return err }})
		if want == "" && (err != nil || got.String() != large) || want != "" && (err == nil || err.Error() != want) {
			t.Errorf("?%s: %d bytes, %v", query, got.Len(), err)
		}
	}
}

// transferWith sends a stream to a peer that has read the head of the request, and then does only what it is told.
func transferWith(t *testing.T, transfer Transfer, peer func(body io.Reader, answer io.Writer)) error {
	t.Helper()
	near, far := net.Pipe()
	defer far.Close()
	go func() {
		if request, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
			peer(request.Body, far)
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 100*stallTime)
	defer cancel()
	return NewClient(func(context.Context) (net.Conn, error) { return near, nil }).Transfer(ctx, OpLocalRestoreShared, transfer)
}

const headOfTwoBytes = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n"

func TestTransferEndsWhenThePeerFreezes(t *testing.T) {
	for name, peer := range map[string]func(io.Reader, io.Writer){
		"while it reads": func(io.Reader, io.Writer) {},
		"while it answers": func(body io.Reader, answer io.Writer) {
			_, _ = io.Copy(io.Discard, body)
			_, _ = io.WriteString(answer, headOfTwoBytes+"a")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			err := transferWith(t, Transfer{Send: strings.NewReader(strings.Repeat("x", 1<<20)),
				Read: func(answer io.Reader) error { _, err := io.ReadAll(answer); return err }}, peer)
			if err == nil || !strings.Contains(err.Error(), "no data has moved") || time.Since(begin) != stallTime {
				t.Errorf("%s: after %s: %v", name, time.Since(begin), err)
			}
		})
	}
}

// slowReader takes longer for each byte than a peer may.
type slowReader struct{ from io.Reader }

func (s slowReader) Read(b []byte) (int, error) {
	time.Sleep(2 * stallTime)
	return s.from.Read(b[:1])
}

func TestTransferOutlastsQuietPhases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := func(answer io.Reader) error {
			_, first := answer.Read(make([]byte, 1))
			_, rest := io.ReadAll(slowReader{answer})
			return errors.Join(first, rest)
		}
		err := transferWith(t, Transfer{Send: slowReader{strings.NewReader("ab")}, Read: read}, func(body io.Reader, answer io.Writer) {
			_, _ = io.Copy(io.Discard, body)
			for _, text := range []string{headOfTwoBytes, "a", "b"} {
				time.Sleep(stallTime - time.Second)
				_, _ = io.WriteString(answer, text)
			}
		})
		if err != nil {
			t.Error(err)
		}
	})
}
