package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"meshnode/node/api"
	"meshnode/node/bundle/backup"
)

func TestSnapshotWithSharedFiles(t *testing.T) {
	var file bytes.Buffer
	w := backup.NewWriter(&file)
	w.Summary = backup.Summary{Current: true, Notes: []string{"a file grew"}, Missing: []string{"the files of c"}}
	err := errors.Join(w.AddBytes(backup.Configuration, frameOf(t, kept("c1"))), w.AddBytes(backup.ChunksPrefix+"1", []byte("x")))
	for i, folder := range [][2]string{{"a", "shop"}, {"a", "shop"}, {"a", "blog"}, {"b", "blog"}} {
		err = errors.Join(err, w.AddBytes(fmt.Sprint(backup.SharedName(folder[0], folder[1]), "/", i), make([]byte, i+1)))
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	sending := func(b []byte) *terminal {
		return answering(t, api.OpBackup.By(func(_ context.Context, _ api.Request, _ io.Reader, out io.Writer) error {
			_, err := out.Write(b)
			return err
		}))
	}
	term := sending(file.Bytes())
	path := term.path("b.snap")
	term.expect(t, "snapshot save -shared b.snap", exitFailed,
		path+fmt.Sprintf(": the configuration of cluster c1 at index 42, the files of its releases, 4 shared files, %d bytes\n",
			file.Len()),
		"warning: a file grew\nmeshnode: the snapshot lacks the files of c\n")
	s, err := openSnapshot(path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if want := []sharedFolder{{"a", "shop", 2, 3}, {"a", "blog", 1, 3}, {"b", "blog", 1, 4}}; !slices.Equal(s.shared, want) {
		t.Errorf("got %v, want %v", s.shared, want)
	}
	term = sending(file.Bytes()[:file.Len()/2])
	if term.ends(t, "snapshot save b.snap", exitFailed, "nothing is saved"); exists(term.path("b.snap")) {
		t.Error("half a snapshot is kept")
	}
}
