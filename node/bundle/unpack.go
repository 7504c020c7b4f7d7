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

// Target is what a bundle is to become.
type Target struct {
	Dir        string // Dir must not be there: it appears when all is in it.
	Owner      int    // Owner and Group of all that is in it; -1 = who unpacks it.
	Group      int
	Processors int                     // Processors is how many files are written at a time (count).
	Progress   func(done, total int64) // Progress may be called by several goroutines at once; nil = nobody.
	// Finish is done to the folder before it appears; nil = nothing.
	Finish func(dir string) error
	// Ledger is the file in which Unpack notes what makes the folder a Donor; empty = none. The owner must not reach it.
	Ledger string
	Donors []Donor
}

// share is how much of the contents one goroutine takes at a time (bytes).
const share = 8 << 20

// Unpack makes a folder of a bundle, all of it or nothing, also over a power cut. Missing chunks are a *MissingError. What a former attempt has left is removed.
func (d *Depot) Unpack(ctx context.Context, bundle Name, t Target) error {
	r, x, err := d.Open(bundle)
	if err != nil {
		return err
	}
	if len(t.Donors) == 0 { // with donors few chunks are read, and a missing one shows then
		if missing := d.Missing(x.Names()); len(missing) > 0 {
			return &MissingError{Names: missing}
		}
	}
	unfinished := t.Dir + ".new"
	if err := os.RemoveAll(unfinished); err != nil {
		return err
	}
	if err := os.MkdirAll(unfinished, 0o755); err != nil {
		return err
	}
	err = d.fill(ctx, unfinished, r, x, t)
	if err == nil && t.Finish != nil {
		err = t.Finish(unfinished)
	}
	if err == nil {
		err = syncAll(unfinished)
	}
	if err == nil {
		err = os.Rename(unfinished, t.Dir)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(unfinished))
	}
	return nil
}

// syncAll has the kernel write out a file system. One call for each of thousands of files takes many times as long.
func syncAll(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}

func (d *Depot) fill(ctx context.Context, dir string, r Root, x Index, t Target) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	// Its owner stays out until each link is his. One that he moved away while it was root's would be trusted.
	if err := root.Chmod(".", 0o700); err != nil {
		return err
	}
	for _, f := range x.Files {
		switch f.Mode.Type() {
		case fs.ModeDir:
			if err = root.Mkdir(f.Path, 0o700); err == nil { // the umask has no say in it
				err = root.Chmod(f.Path, f.Mode.Perm()|0o700)
			}
		case fs.ModeSymlink:
			err = root.Symlink(f.Link, f.Path)
		default:
			continue
		}
		if err == nil {
			err = t.own(root, f.Path)
		}
		if err != nil {
			return fmt.Errorf("unpack %s: %w", f.Path, err)
		}
	}
	return cmp.Or(d.writeAll(ctx, root, parts(x), r.Bytes, t), root.Chmod(".", 0o755), t.own(root, "."))
}

// writeAll writes all files, and then the ledger.
func (d *Depot) writeAll(ctx context.Context, root *os.Root, all []part, total int64, t Target) error {
	donors := openDonors(t.Donors)
	defer func() {
		for _, from := range donors {
			from.root.Close()
		}
	}()
	var done atomic.Int64
	entries := make([][]byte, len(all))
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(max(t.Processors, 1))
	for i, p := range all {
		work.Go(func() (err error) {
			w := writer{target: t, to: cursor{root: root}, from: pieces{d: d, left: p.pieces, skip: p.skip}, donors: slices.Clone(donors)}
			defer w.close()
			if entries[i], err = w.write(ctx, p.files); t.Progress != nil && err == nil {
				t.Progress(done.Add(p.bytes), total)
			}
			return err
		})
	}
	if err := work.Wait(); err != nil || t.Ledger == "" {
		return err
	}
	time.Sleep(2 * clockTick) // from now on a change gives a file another stamp
	return saveChecked(t.Ledger, slices.Concat(append([][]byte{[]byte(ledgerForm)}, entries...)...))
}

func (t Target) own(root *os.Root, name string) error {
	if t.Owner < 0 {
		return nil
	}
	return root.Lchown(name, t.Owner, t.Group)
}

// part is a run of files, with the chunks that hold their contents.
type part struct {
	files  []File
	pieces []Piece
	skip   int64 // skip is how many bytes of the first chunk belong to files before these.
	bytes  int64 // bytes of the files
}

// parts divides the contents into runs that can be written at the same time.
func parts(x Index) (out []part) {
	var now part
	at, start := int64(0), 0 // at is where the chunk start begins in the contents
	offset := int64(0)       // offset is where now begins there
	end := func() {
		for start < len(x.Data) && at+int64(x.Data[start].Size) <= offset {
			at, start = at+int64(x.Data[start].Size), start+1
		}
		now.skip = offset - at
		last, until := start, at
		for last < len(x.Data) && until < offset+now.bytes {
			until, last = until+int64(x.Data[last].Size), last+1
		}
		now.pieces = x.Data[start:last]
		out, offset, now = append(out, now), offset+now.bytes, part{}
	}
	for _, f := range x.Files {
		if !f.Mode.IsRegular() {
			continue
		}
		now.files, now.bytes = append(now.files, f), now.bytes+f.Size
		if now.bytes >= share || len(now.files) >= 1024 {
			end()
		}
	}
	if len(now.files) > 0 {
		end()
	}
	return out
}

// writer writes the files of one part.
type writer struct {
	target Target
	to     cursor
	from   pieces
	donors []donor
}

func (w *writer) close() {
	w.to.close()
	for i := range w.donors {
		w.donors[i].close()
	}
}

// write returns the files' entries of the ledger.
func (w *writer) write(ctx context.Context, files []File) (out []byte, err error) {
	for _, f := range files {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		one := unpacked{Contents: w.from.contents(f.Size), Time: f.Time}
		if one.Stamp, err = w.place(f, one.Contents); err != nil {
			return nil, fmt.Errorf("unpack %s: %w", f.Path, err)
		}
		out = appendEntry(out, f.Path, one)
	}
	return out, nil
}

// place puts one file there in the cheapest way: it moves it, copies it, or unpacks it.
func (w *writer) place(f File, contents Name) (stamp, error) {
	dir, err := w.to.enter(f.Path)
	if err != nil {
		return stamp{}, err
	}
	for i := range w.donors {
		if moved, ok := w.donors[i].move(f, contents, dir, w.target); ok {
			w.from.pass(f.Size)
			return moved, nil
		}
	}
	fd, err := unix.Openat(dir, path.Base(f.Path), unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, uint32(f.Mode.Perm()))
	if err != nil {
		return stamp{}, err
	}
	var s unix.Stat_t
	err = errors.Join(w.fill(fd, f, contents), unix.Fstat(fd, &s), w.target.settle(fd, &s, f), unix.Fstat(fd, &s), unix.Close(fd))
	return stampOfStat(&s), err
}

func (w *writer) fill(fd int, f File, contents Name) error {
	for i := range w.donors {
		if w.donors[i].copy(f, contents, fd) {
			w.from.pass(f.Size)
			return nil
		}
	}
	return w.from.copy(fd, f.Size)
}

// pieces are the contents of the files of a part.
type pieces struct {
	d    *Depot
	left []Piece
	data []byte // data is the first chunk of left; nil = it has not been read.
	skip int64  // skip is how much of that chunk belongs to earlier files.
}

// pass goes on by size bytes without reading them.
func (p *pieces) pass(size int64) {
	for p.skip += size; len(p.left) > 0 && p.skip >= int64(p.left[0].Size); p.left = p.left[1:] {
		p.skip, p.data = p.skip-int64(p.left[0].Size), nil
	}
}

func (p *pieces) copy(to int, size int64) error {
	for size > 0 {
		if p.data == nil {
			data, err := p.d.Get(p.left[0].Name)
			if err != nil {
				return err
			}
			if len(data) != p.left[0].Size {
				return fmt.Errorf("chunk %s has %d bytes, and %d in the index", p.left[0].Name, len(data), p.left[0].Size)
			}
			p.data = data
		}
		n, err := unix.Write(to, p.data[p.skip:min(int64(len(p.data)), p.skip+size)])
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return err
		}
		p.pass(int64(n))
		size -= int64(n)
	}
	return nil
}

// settle gives a file the owner, the mode and the time that it lacks. Each change costs a write to the journal.
func (t Target) settle(fd int, has *unix.Stat_t, f File) error {
	if t.Owner >= 0 && !t.owns(has) {
		if err := unix.Fchown(fd, t.Owner, t.Group); err != nil {
			return err
		}
	}
	if has.Mode&0o7777 != uint32(f.Mode.Perm()) {
		if err := unix.Fchmod(fd, uint32(f.Mode.Perm())); err != nil {
			return err
		}
	}
	at := unix.NsecToTimespec(f.Modified().UnixNano())
	if has.Mtim == at || unix.UtimesNanoAt(fd, "", []unix.Timespec{at, at}, unix.AT_EMPTY_PATH) == nil {
		return nil
	}
	old := unix.NsecToTimeval(at.Nano()) // before Linux 5.8 only the slow way through /proc works
	return unix.Futimes(fd, []unix.Timeval{old, old})
}
