package bundle

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestCollectSparesChunksThatAreWanted(t *testing.T) {
	d := openStore(t, t.TempDir())
	put := func(text string, age time.Duration) Name {
		c, at := Chunk{Name: NameOf([]byte(text)), Data: []byte(text)}, time.Now().Add(-age)
		must(t, d.Put(d.codec.Pack(c)), os.Chtimes(d.chunkPath(c.Name), at, at))
		return c.Name
	}
	old, asked := put("old", 61*time.Minute), put("asked", 2*time.Hour)
	kept, young := put("kept", 2*time.Hour), put("young", 40*time.Minute)
	if got := d.Missing([]Name{asked, {1}}); len(got) != 1 || got[0] != (Name{1}) {
		t.Errorf("got %v, want only the unknown chunk", got)
	}
	size := statOf(t, d.chunkPath(old)).Size
	freed, err := d.Collect(nil, kept)
	got := fmt.Sprint(d.Has(old), d.Has(asked), d.Has(kept), d.Has(young))
	if got != "false true true true" || freed != size || err != nil {
		t.Errorf("old, asked for, kept, young: got %s, and %d of %d bytes freed, %v", got, freed, size, err)
	}
}

func TestDiscardKeepsSharedChunks(t *testing.T) {
	d, dir := openStore(t, t.TempDir()), t.TempDir()
	write(t, dir, "a", "same", 0o644)
	dropped, _ := packDir(t, d, dir)
	write(t, dir, "a", "same", 0o755)
	kept, _ := packDir(t, d, dir)
	root, x, err := d.Open(dropped.Name)
	must(t, err, d.Discard([]Name{dropped.Name}, []Name{kept.Name}, root.Index[0]))
	got := fmt.Sprint(d.Has(dropped.Name), d.Has(root.Index[0]), d.Has(x.Data[0].Name), d.Has(kept.Name))
	if got != "false true true true" {
		t.Errorf("dropped root, kept chunk, shared contents, kept root: got %s", got)
	}
	must(t, d.Discard([]Name{kept.Name}, nil))
	if d.Has(x.Data[0].Name) {
		t.Error("contents that no bundle has are still there")
	}
}

func TestPackFollowsItsSource(t *testing.T) {
	d, dir := openStore(t, t.TempDir()), t.TempDir()
	for _, name := range []string{".env", "secret", "ignored", ProjectNodePath} {
		write(t, dir, name, "12345", 0o644)
	}
	var progress [2]int64
	s := Source{Dir: dir, Start: true, From: "repo", BuildOn: "server", Ignore: []string{"ignored"},
		Secrets: []string{filepath.Join(dir, "secret")}, Progress: func(done, total int64) { progress = [2]int64{done, total} }}
	s.Store = func(_ context.Context, chunks []Chunk) (err error) {
		for _, c := range chunks {
			err = errors.Join(err, d.Put(d.codec.Pack(c)))
		}
		return err
	}
	for screened, want := range map[bool]string{false: "2 10 [10 10] 1", true: "3 15 [15 15] 0"} {
		s.SkipSecretScan = screened
		r, err := Pack(t.Context(), s)
		root, rootErr := d.Root(r.Name)
		must(t, err, rootErr)
		got := fmt.Sprint(r.Files, r.Bytes, progress, len(r.Notes), r.NodePaths, []any{root.Start, root.From, root.BuildOn})
		if want += " [" + ProjectNodePath + "] [true repo server]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	s.CheckNative = func([]NativePackage) error { return fs.ErrInvalid }
	if _, err := Pack(t.Context(), s); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("got %v, want the refusal", err)
	}
}

func TestDamagedLedgerIsEmpty(t *testing.T) {
	path, want := t.TempDir()+"/ledger", manifestEntry{Contents: Name{9}, Stamp: fileStamp{Inode: 1, Size: 2, Changed: 3}, Time: 4}
	load := func() map[string]manifestEntry {
		return loadManifest(path, func(u manifestEntry) manifestEntry { return u })
	}
	data := appendManifestEntry(appendManifestEntry([]byte(manifestHeader), "a", manifestEntry{}), "b/c", want)
	must(t, writeChecksummed(path, data))
	if got := load(); len(got) != 2 || got["b/c"] != want {
		t.Errorf("got %v, want %v as the second file", got, want)
	}
	must(t, writeChecksummed(path, data[:len(data)-1]))
	if got := load(); got != nil {
		t.Errorf("got %v of a ledger that is cut off", got)
	}
	must(t, os.WriteFile(path, append(data, make([]byte, len(Name{}))...), 0o600))
	if got := load(); got != nil {
		t.Errorf("got %v of a ledger with a wrong checksum", got)
	}
}
