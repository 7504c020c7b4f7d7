package api

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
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
