package copies

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/armon/go-metrics"
	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"

	"meshnode/node/portable/api"
)

const (
	// reserveShare of a disk stays free.
	reserveShare = 5
	// A disk is nearly full this far above its reserve: a fiftieth of its size, or maxMargin.
	marginShare, maxMargin = 50, 2 << 30
	// draftFolder has the objects that are being written.
	draftFolder = "drafts"
)

// Disk is this server's Store. Only the node can read it.
type Disk struct {
	Folder, Node string
	// Passing matches what takes room on the disk only for a while, such as the scratch instance of a restore that needs the oldest copy.
	Passing string
	Metrics *metrics.Metrics
}

// RemoveDrafts frees the space of what a killed node was writing.
func (d Disk) RemoveDrafts() error { return os.RemoveAll(filepath.Join(d.Folder, draftFolder)) }

func (d Disk) locate(object string) (string, error) {
	if !filepath.IsLocal(object) {
		return "", api.Errorf(api.CodeInvalid, "", "%q is not the name of a copy", object)
	}
	return filepath.Join(d.Folder, object), nil
}

// measure returns the free bytes, and the size as df counts it: without the blocks that are reserved for root.
func (d Disk) measure() (free, size uint64, err error) {
	var s unix.Statfs_t
	err = errors.Join(os.MkdirAll(d.Folder, 0o700), unix.Statfs(d.Folder, &s)) // the folder may be a disk of its own
	free = s.Bavail * uint64(s.Bsize)
	return free, free + (s.Blocks-s.Bfree)*uint64(s.Bsize), err
}

// NewFullError returns the refusal that IsFull recognizes.
func NewFullError(node string) error {
	return api.Errorf(api.CodeConflict, "", "the disk of %s has no room, as copies leave a fifth of it free", node)
}

// IsFull reports whether a store has refused an object for lack of room.
func IsFull(err error) bool { return api.CodeOf(err) == api.CodeConflict }

func (d Disk) checkRoom(needed int) error {
	free, size, err := d.measure()
	if err != nil || free >= size/reserveShare+uint64(needed) {
		return err
	}
	d.Metrics.IncrCounter(metricRefused, 1)
	return NewFullError(d.Node)
}

// CheckRoom implements Store.
func (d Disk) CheckRoom(context.Context) Room {
	free, size, err := d.measure()
	wanted := size/reserveShare + min(size/marginShare, maxMargin)
	if err != nil || free >= wanted {
		return Room{}
	}
	passing, _ := filepath.Glob(d.Passing) // the pattern is valid
	return Room{IsNearlyFull: true, NeedsPruning: len(passing) == 0 && d.sumObjects() > wanted-free}
}

func (d Disk) sumObjects() (bytes uint64) {
	// What cannot be read counts as nothing.
	_ = filepath.WalkDir(d.Folder, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			bytes += uint64(info.Size())
		}
		return nil
	})
	return bytes
}

type guardedFile struct {
	disk Disk
	file io.Writer
}

func (g guardedFile) Write(b []byte) (int, error) {
	err := g.disk.checkRoom(len(b))
	if err != nil {
		return 0, err
	}
	return g.file.Write(b)
}

// Put implements Store. The object outlasts a power cut.
func (d Disk) Put(ctx context.Context, object string, _ uint64, write func(context.Context, io.Writer) error) error {
	name, err := d.locate(object)
	if err != nil {
		return err
	}
	drafts := filepath.Join(d.Folder, draftFolder)
	err = errors.Join(d.checkRoom(0), os.MkdirAll(drafts, 0o700))
	if err != nil {
		return err
	}
	file, err := renameio.NewPendingFile(name, renameio.WithTempDir(drafts), renameio.WithPermissions(0o600))
	if err != nil {
		return err
	}
	defer func() { _ = file.Cleanup() }() // or RemoveDrafts does it
	buffer := bufio.NewWriterSize(guardedFile{d, file}, 256<<10)
	err = write(ctx, buffer)
	if err != nil {
		return err
	}
	err = errors.Join(buffer.Flush(), os.MkdirAll(filepath.Dir(name), 0o700))
	if err != nil {
		return err
	}
	err = file.CloseAtomicallyReplace()
	if err != nil {
		return err
	}
	return syncFolder(filepath.Dir(name))
}

func syncFolder(name string) error {
	folder, err := os.Open(name)
	if err != nil {
		return err
	}
	defer folder.Close()
	return folder.Sync()
}

// Get implements Store.
func (d Disk) Get(_ context.Context, object string, to io.Writer) error {
	name, err := d.locate(object)
	if err != nil {
		return err
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(to, file)
	return err
}

// List implements Store.
func (d Disk) List(_ context.Context, folder string) (objects []string, _ error) {
	err := fs.WalkDir(os.DirFS(d.Folder), path.Clean(folder), func(name string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && !entry.IsDir() {
			objects = append(objects, name)
		}
		return err
	})
	return objects, err
}

// Remove implements Store. A folder goes with its last object.
func (d Disk) Remove(_ context.Context, object string) error {
	name, err := d.locate(object)
	if err != nil {
		return err
	}
	err = os.Remove(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for folder := path.Dir(object); folder != "."; folder = path.Dir(folder) {
		_ = os.Remove(filepath.Join(d.Folder, folder)) // fails unless it is empty
	}
	return nil
}
