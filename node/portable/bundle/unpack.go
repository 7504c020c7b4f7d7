//go:build linux && !client

package bundle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// Target describes where and how to unpack a bundle (a release's packed files).
type Target struct {
	Dir         string // must not exist; appears only once it is complete
	Owner       int    // Owner and Group of all files; -1 means the current user
	Group       int
	Concurrency int                     // number of files written at a time
	Progress    func(done, total int64) // optional; may be called concurrently
	// Finish, if non-nil, is called on the temporary folder before it is renamed to Dir.
	Finish func(dir string) error
	// Manifest is an optional file that records the unpacked files, so Dir can later be a Donor. Owner must not have access to it.
	Manifest string
	Donors   []Donor // earlier folders whose unchanged files can be reused
}

const bytesPerBatch = 8 << 20

// Unpack creates t.Dir atomically, even across power loss, clearing leftovers of earlier attempts. Missing chunks yield a *MissingError.
func (s *ChunkStore) Unpack(ctx context.Context, bundle Name, t Target) error {
	r, index, err := s.Open(bundle)
	if err != nil {
		return err
	}
	if len(t.Donors) == 0 { // with donors, few chunks are needed and missing ones are detected on read
		if missing := s.Missing(index.Names()); len(missing) > 0 {
			return &MissingError{Names: missing}
		}
	}
	tmpDir := t.Dir + ".new"
	if err := os.RemoveAll(tmpDir); err != nil {
		return err
	}
	if err := os.MkdirAll(tmpDir, 0o755); err != nil {
		return err
	}
	err = s.populateDir(ctx, tmpDir, r, index, t)
	if err == nil && t.Finish != nil {
		err = t.Finish(tmpDir)
	}
	if err == nil {
		err = syncFileSystem(tmpDir)
	}
	if err == nil {
		err = os.Rename(tmpDir, t.Dir)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(tmpDir))
	}
	return nil
}

// syncFileSystem flushes the file system that contains dir, which is much faster than syncing thousands of files individually.
func syncFileSystem(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}

func (s *ChunkStore) populateDir(ctx context.Context, dir string, r Root, index Index, t Target) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	// Keep t.Owner out until all symlinks are chowned: the node trusts root-owned symlinks, so that user must not be able to move one.
	if err := root.Chmod(".", 0o700); err != nil {
		return err
	}
	for _, f := range index.Files {
		switch f.Mode.Type() {
		case fs.ModeDir:
			if err = root.Mkdir(f.Path, 0o700); err == nil { // Chmod bypasses the umask
				err = root.Chmod(f.Path, f.Mode.Perm()|0o700)
			}
		case fs.ModeSymlink:
			err = root.Symlink(f.Link, f.Path)
		default:
			continue
		}
		if err == nil {
			err = t.setOwner(root, f.Path)
		}
		if err != nil {
			return fmt.Errorf("unpack %s: %w", f.Path, err)
		}
	}
	return cmp.Or(s.writeFilesAndManifest(ctx, root, splitBatches(index), r.Bytes, t), root.Chmod(".", 0o755), t.setOwner(root, "."))
}

func (s *ChunkStore) writeFilesAndManifest(ctx context.Context, root *os.Root, batches []fileBatch, total int64, t Target) error {
	donors := openDonors(t.Donors)
	defer func() {
		for _, d := range donors {
			d.root.Close()
		}
	}()
	var done atomic.Int64
	entries := make([][]byte, len(batches))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(t.Concurrency, 1))
	for i, b := range batches {
		group.Go(func() (err error) {
			w := batchWriter{target: t, dst: dirCache{root: root}, src: chunkReader{store: s, refs: b.refs, skip: b.skip},
				donors: slices.Clone(donors)}
			defer w.close()
			if entries[i], err = w.writeFiles(ctx, b.files); t.Progress != nil && err == nil {
				t.Progress(done.Add(b.bytes), total)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil || t.Manifest == "" {
		return err
	}
	time.Sleep(2 * clockTick) // ensures that any later change gets a different ctime
	return writeChecksummed(t.Manifest, slices.Concat(append([][]byte{[]byte(manifestHeader)}, entries...)...))
}

func (t Target) setOwner(root *os.Root, name string) error {
	if t.Owner < 0 {
		return nil
	}
	return root.Lchown(name, t.Owner, t.Group)
}

// fileBatch is a run of files written by one goroutine, with the chunks that hold their contents.
type fileBatch struct {
	files []File
	refs  []ChunkRef
	skip  int64 // bytes of the first chunk that belong to earlier files
	bytes int64 // total size of files
}

func splitBatches(index Index) (out []fileBatch) {
	var batch fileBatch
	chunkPos, start := int64(0), 0 // chunkPos is the offset of index.Data[start] in the concatenated contents
	offset := int64(0)             // offset of batch in the concatenated contents
	endBatch := func() {
		for start < len(index.Data) && chunkPos+int64(index.Data[start].Size) <= offset {
			chunkPos, start = chunkPos+int64(index.Data[start].Size), start+1
		}
		batch.skip = offset - chunkPos
		last, endPos := start, chunkPos
		for last < len(index.Data) && endPos < offset+batch.bytes {
			endPos, last = endPos+int64(index.Data[last].Size), last+1
		}
		batch.refs = index.Data[start:last]
		out, offset, batch = append(out, batch), offset+batch.bytes, fileBatch{}
	}
	for _, f := range index.Files {
		if !f.Mode.IsRegular() {
			continue
		}
		batch.files, batch.bytes = append(batch.files, f), batch.bytes+f.Size
		if batch.bytes >= bytesPerBatch || len(batch.files) >= 1024 {
			endBatch()
		}
	}
	if len(batch.files) > 0 {
		endBatch()
	}
	return out
}

type batchWriter struct {
	target Target
	dst    dirCache
	src    chunkReader
	donors []donor
}

func (w *batchWriter) close() {
	w.dst.close()
	for i := range w.donors {
		w.donors[i].close()
	}
}

func (w *batchWriter) writeFiles(ctx context.Context, files []File) (entries []byte, err error) {
	for _, f := range files {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		entry := manifestEntry{Contents: w.src.contentID(f.Size), Time: f.Time}
		if entry.Stamp, err = w.createFile(f, entry.Contents); err != nil {
			return nil, fmt.Errorf("unpack %s: %w", f.Path, err)
		}
		entries = appendManifestEntry(entries, f.Path, entry)
	}
	return entries, nil
}

// createFile creates f in the cheapest way available: moved from a donor, copied from a donor, or written from chunks.
func (w *batchWriter) createFile(f File, id Name) (fileStamp, error) {
	dir, err := w.dst.openParentDir(f.Path)
	if err != nil {
		return fileStamp{}, err
	}
	for i := range w.donors {
		if moved, ok := w.donors[i].tryMove(f, id, dir, w.target); ok {
			w.src.skipBytes(f.Size)
			return moved, nil
		}
	}
	fd, err := unix.Openat(dir, path.Base(f.Path), unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, uint32(f.Mode.Perm()))
	if err != nil {
		return fileStamp{}, err
	}
	var st unix.Stat_t
	err = errors.Join(w.writeData(fd, f, id), unix.Fstat(fd, &st), w.target.setMetadata(fd, &st, f), unix.Fstat(fd, &st), unix.Close(fd))
	return stampFromStat(&st), err
}

func (w *batchWriter) writeData(fd int, f File, id Name) error {
	for i := range w.donors {
		if w.donors[i].tryCopy(f, id, fd) {
			w.src.skipBytes(f.Size)
			return nil
		}
	}
	return w.src.copyTo(fd, f.Size)
}

type chunkReader struct {
	store *ChunkStore
	refs  []ChunkRef // chunks not yet fully consumed
	data  []byte     // contents of refs[0]; nil until loaded
	skip  int64      // bytes of refs[0] already consumed
}

func (r *chunkReader) skipBytes(size int64) {
	for r.skip += size; len(r.refs) > 0 && r.skip >= int64(r.refs[0].Size); r.refs = r.refs[1:] {
		r.skip, r.data = r.skip-int64(r.refs[0].Size), nil
	}
}

func (r *chunkReader) copyTo(fd int, size int64) error {
	return r.writeWith(func(b []byte) (int, error) { return unix.Write(fd, b) }, size)
}

func (r *chunkReader) writeWith(write func([]byte) (int, error), size int64) error {
	for size > 0 {
		if r.data == nil {
			data, err := r.store.Get(r.refs[0].Name)
			if err != nil {
				return err
			}
			if len(data) != r.refs[0].Size {
				return fmt.Errorf("chunk %s has %d bytes, and %d in the index", r.refs[0].Name, len(data), r.refs[0].Size)
			}
			r.data = data
		}
		n, err := write(r.data[r.skip:min(int64(len(r.data)), r.skip+size)])
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return err
		}
		r.skipBytes(int64(n))
		size -= int64(n)
	}
	return nil
}

// setMetadata sets a file's owner, mode and mtime. It skips values that already match, to save file system journal writes.
func (t Target) setMetadata(fd int, st *unix.Stat_t, f File) error {
	if t.Owner >= 0 && !t.matchesOwner(st) {
		if err := unix.Fchown(fd, t.Owner, t.Group); err != nil {
			return err
		}
	}
	if st.Mode&0o7777 != uint32(f.Mode.Perm()) {
		if err := unix.Fchmod(fd, uint32(f.Mode.Perm())); err != nil {
			return err
		}
	}
	mtime := unix.NsecToTimespec(f.Modified().UnixNano())
	if st.Mtim == mtime || unix.UtimesNanoAt(fd, "", []unix.Timespec{mtime, mtime}, unix.AT_EMPTY_PATH) == nil {
		return nil
	}
	tv := unix.NsecToTimeval(mtime.Nano()) // before Linux 5.8, only the slower path through /proc works
	return unix.Futimes(fd, []unix.Timeval{tv, tv})
}
