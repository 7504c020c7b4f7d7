package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"meshnode/cmd/meshnode/restore"
	"meshnode/node/api"
	"meshnode/node/bundle/backup"
	"meshnode/node/host/stat"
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
		return mockTerm(t, api.OpBackup.Handle(func(_ context.Context, _ api.Request, _ io.Reader, out io.Writer) error {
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
	s, err := restore.OpenSnapshot(path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if want := []restore.SharedFolder{{Node: "a", Project: "shop", Files: 2, Bytes: 3}, {Node: "a", Project: "blog", Files: 1, Bytes: 3},
		{Node: "b", Project: "blog", Files: 1, Bytes: 4}}; !slices.Equal(s.Shared, want) {
		t.Errorf("got %v, want %v", s.Shared, want)
	}
	term = sending(file.Bytes()[:file.Len()/2])
	if term.check(t, "snapshot save b.snap", exitFailed, "nothing is saved"); stat.MayExist(term.path("b.snap")) {
		t.Error("half a snapshot is kept")
	}
}
