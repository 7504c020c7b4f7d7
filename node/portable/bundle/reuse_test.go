package bundle

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// roundTrip packs dir and unpacks it, reusing files of donors (earlier releases). It checks that the result is the same as without donors.
func roundTrip(t *testing.T, d *ChunkStore, dir string, owner int, donors ...Donor) Donor {
	t.Helper()
	r, _ := packDir(t, d, dir)
	base := t.TempDir()
	made, plain := Donor{Dir: base + "/release", Manifest: base + "/ledger"}, base+"/plain"
	must(t, d.Unpack(t.Context(), r.Name, Target{Dir: plain, Owner: -1}),
		d.Unpack(t.Context(), r.Name, Target{Dir: made.Dir, Owner: owner, Group: owner, Manifest: made.Manifest, Donors: donors}))
	if diff := cmp.Diff(describeDir(t, plain), describeDir(t, made.Dir)); diff != "" {
		t.Fatal(diff)
	}
	return made
}

func statOf(t *testing.T, path string) (s syscall.Stat_t) {
	t.Helper()
	must(t, syscall.Lstat(path, &s))
	return s
}

// overwrite changes a file in place, and leaves its size and its modification time as they were.
func overwrite(t *testing.T, path string) {
	t.Helper()
	info, err := os.Stat(path)
	must(t, err)
	must(t, os.WriteFile(path, make([]byte, info.Size()), 0), os.Chtimes(path, info.ModTime(), info.ModTime()))
}

func TestReleasesNeverShareWhatAppsWrite(t *testing.T) {
	for _, spent := range []bool{false, true} {
		d, dir := openStore(t, t.TempDir()), sampleProject(t)
		for _, name := range []string{"a", "b"} {
			write(t, dir, name+"/twin", name, 0o644)
			must(t, os.Chtimes(filepath.Join(dir, name, "twin"), time.Unix(1, 0), time.Unix(1, 0)))
		}
		old := roundTrip(t, d, dir, -1)
		old.Disposable = spent
		const modules = "/node_modules/m5/"
		in, outside := old.Dir+modules, t.TempDir()
		overwrite(t, in+"i50.js")
		open, err := os.OpenFile(in+"i51.js", os.O_WRONLY, 0)
		must(t, err, os.Link(in+"i52.js", outside+"/link"),
			os.Remove(in+"i53.js"), syscall.Mkfifo(in+"i53.js", 0o644),
			os.Rename(in+"i54.js", outside+"/moved"), os.Symlink(outside+"/moved", in+"i54.js"),
			os.RemoveAll(old.Dir+"/a"), os.Rename(old.Dir+"/b", old.Dir+"/a"),
			os.Chmod(dir+modules+"i55.js", 0o700), os.Chtimes(dir+modules+"i56.js", time.Unix(2, 0), time.Unix(2, 0)))
		overwrite(t, dir+"/server.js")
		inode := statOf(t, in+"i55.js").Ino
		next := roundTrip(t, d, dir, -1, old)
		if moved := statOf(t, next.Dir+modules+"i55.js").Ino == inode; moved != spent {
			t.Errorf("spent: %v, moved: %v", spent, moved)
		}
		before := describeDir(t, next.Dir)
		_, err = open.WriteString("late")
		must(t, err, open.Close())
		overwrite(t, outside+"/link")
		overwrite(t, outside+"/moved")
		if diff := cmp.Diff(before, describeDir(t, next.Dir)); diff != "" {
			t.Error(diff)
		}
	}
}

func TestCopiesNeedNoChunks(t *testing.T) {
	d, dir := openStore(t, t.TempDir()), sampleProject(t)
	old := roundTrip(t, d, dir, -1)
	r, _ := packDir(t, d, dir)
	_, x, err := d.Open(r.Name)
	must(t, err)
	for _, p := range x.Data {
		must(t, os.Truncate(d.chunkPath(p.Name), 0))
	}
	must(t, d.Unpack(t.Context(), r.Name, Target{Dir: t.TempDir() + "/next", Owner: -1, Donors: []Donor{old}}))
}

func TestFilesOfAnotherUserAreCopied(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can give files to other users")
	}
	d, dir := openStore(t, t.TempDir()), sampleProject(t)
	old := roundTrip(t, d, dir, 40001)
	old.Disposable = true
	next := statOf(t, roundTrip(t, d, dir, 40002, old).Dir+"/data.bin")
	if next.Uid != 40002 || next.Ino == statOf(t, old.Dir+"/data.bin").Ino {
		t.Errorf("%+v", next)
	}
}

func TestCacheSparesUnchangedFiles(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "large", strings.Repeat("x", minSegmentedBytes), 0o644)
	write(t, dir, "small", "12345", 0o644)
	var read atomic.Int64
	lost := false
	s := Source{Cache: t.TempDir() + "/cache", Store: func(_ context.Context, chunks []Chunk) error {
		for _, c := range chunks {
			read.Add(int64(len(c.Data)))
		}
		return nil
	}, Missing: func(_ context.Context, names []Name) ([]Name, error) {
		if lost {
			return names[len(names)-1:], nil
		}
		return nil, nil
	}}
	pack := func(what string, listed time.Time, want int64) []ChunkRef {
		t.Helper()
		f, err := listFiles(dir, nil, nil)
		must(t, err)
		refs, err := s.storeContents(t.Context(), f, listed)
		if got := read.Swap(0); err != nil || got != want {
			t.Fatalf("%s: read %d bytes, want %d: %v", what, got, want, err)
		}
		return refs
	}
	later := time.Now().Add(time.Hour)
	first := pack("first", later, minSegmentedBytes+5)
	if diff := cmp.Diff(first, pack("unchanged", later, 0)); diff != "" {
		t.Error(diff)
	}
	for before := statOf(t, dir+"/small").Ctim; statOf(t, dir+"/small").Ctim == before; {
		overwrite(t, dir+"/small")
	}
	pack("same size and time", later, 5)
	lost = true
	pack("the node has lost a chunk", later, 5)
	lost = false
	changed := statOf(t, dir+"/small").Ctim
	pack("changed a moment ago", time.Unix(changed.Unix()).Add(minAgeFine-1), 5)
	pack("built just before", time.Unix(changed.Unix()).Add(minAgeFine), 5)
	pack("after that build", later, 0)
	overwrite(t, s.Cache)
	pack("damaged cache", later, minSegmentedBytes+5)
}
