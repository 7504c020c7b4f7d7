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

// echo responds with the request body. With the query parameter "fail" it then fails; with "refuse" it fails before reading.
func (f *fake) echo(_ context.Context, r Request, in io.Reader, out io.Writer) error {
	if f.err != nil {
		return f.err
	} else if r.HasQuery("refuse") {
		return Errorf(CodeConflict, "", "not now")
	}
	all, err := io.ReadAll(in)
	if err == nil {
		_, err = out.Write(all)
	}
	if r.HasQuery("fail") {
		return Errorf(CodeFailed, "", "the disk is gone")
	}
	return err
}

func TestTransfer(t *testing.T) {
	_, client, _ := serve(t, newFake(), true)
	large := strings.Repeat("0123456789", maxBody)
	for query, want := range map[string]string{"": "", "fail": "the disk is gone", "refuse": "not now"} {
		var got bytes.Buffer
		err := client.Transfer(t.Context(), OpRestoreShared, Transfer{Params: []string{"b"}, Query: query, Send: strings.NewReader(large),
			Read: func(resp io.Reader) error { _, err := got.ReadFrom(resp); return err }})
		if (want == "" && (err != nil || got.String() != large)) ||
			(want != "" && (err == nil || err.Error() != want)) {
			t.Errorf("?%s: %d bytes, %v", query, got.Len(), err)
		}
	}
}

// transferWith runs a transfer against a fake server that reads the request header and then calls peer.
func transferWith(t *testing.T, transfer Transfer, peer func(body io.Reader, resp io.Writer)) error {
	t.Helper()
	near, far := net.Pipe()
	defer far.Close()
	go func() {
		if request, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
			peer(request.Body, far)
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 100*stallTimeout)
	defer cancel()
	return NewClient(func(context.Context) (net.Conn, error) { return near, nil }).Transfer(ctx, OpLocalRestoreShared, transfer)
}

const twoByteHeader = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n"

func TestTransferEndsWhenThePeerFreezes(t *testing.T) {
	for name, peer := range map[string]func(io.Reader, io.Writer){
		"while it reads": func(io.Reader, io.Writer) {},
		"while it answers": func(body io.Reader, resp io.Writer) {
			_, _ = io.Copy(io.Discard, body)
			_, _ = io.WriteString(resp, twoByteHeader+"a")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			err := transferWith(t, Transfer{Send: strings.NewReader(strings.Repeat("x", 1<<20)),
				Read: func(resp io.Reader) error { _, err := io.ReadAll(resp); return err }}, peer)
			if err == nil || !strings.Contains(err.Error(), "no data has moved") || time.Since(begin) != stallTimeout {
				t.Errorf("%s: after %s: %v", name, time.Since(begin), err)
			}
		})
	}
}

// slowReader delays each byte for longer than the stall timeout.
type slowReader struct{ from io.Reader }

func (s slowReader) Read(b []byte) (int, error) {
	time.Sleep(2 * stallTimeout)
	return s.from.Read(b[:1])
}

func TestTransferOutlastsQuietPhases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := func(resp io.Reader) error {
			_, first := resp.Read(make([]byte, 1))
			_, rest := io.ReadAll(slowReader{resp})
			return errors.Join(first, rest)
		}
		err := transferWith(t, Transfer{Send: slowReader{strings.NewReader("ab")}, Read: read}, func(body io.Reader, resp io.Writer) {
			_, _ = io.Copy(io.Discard, body)
			for _, text := range []string{twoByteHeader, "a", "b"} {
				time.Sleep(stallTimeout - time.Second)
				_, _ = io.WriteString(resp, text)
			}
		})
		if err != nil {
			t.Error(err)
		}
	})
}
