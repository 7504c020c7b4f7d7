package files

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"meshnode/node/host/rights"
	"meshnode/node/portable/secrets/secretfile"
)

const indexFile = "index.html"

// Folder is the root folder of a site's static files.
type Folder struct {
	root    string
	user    *rights.User
	tree    *rights.Tree // opens files below root with user's permissions
	stalled atomic.Int32 // lookups that timed out and still wait for the disk

	contents contentCache
	imports  importCache
}

// NewFolder returns the folder at the absolute path root, read as user. A nil user means the user of this process.
func NewFolder(root string, user *rights.User) *Folder {
	return &Folder{root: root, user: user, tree: rights.NewTree(root, user)}
}

// Is reports whether the folder has this root and user. d may be nil.
func (d *Folder) Is(root string, user *rights.User) bool {
	return d != nil && d.root == root && d.user.Equal(user)
}

// cleanPath normalizes a decoded request path. ok is false for paths that are never served.
func cleanPath(urlPath string) (name string, ok bool) {
	if strings.ContainsRune(urlPath, 0) {
		return "", false
	}
	clean := path.Clean("/" + urlPath)
	return clean, secretfile.MayServe(clean)
}

// pageExt is tried for paths without an extension, because static site generators link to pages that way.
const pageExt = ".html"

func isExtensionless(clean string) bool { return clean != "/" && path.Ext(clean) == "" }

// Peek reports whether a file exists for a URL-encoded path, without blocking. certain is false if that requires disk access.
func (d *Folder) Peek(urlPath string) (exists, certain bool) { return d.hasFile(urlPath, rights.Peek) }

func (d *Folder) hasFile(urlPath string, stat func(string) rights.Kind) (exists, certain bool) {
	decoded, err := url.PathUnescape(urlPath)
	if err != nil {
		return false, true
	}
	clean, ok := cleanPath(decoded)
	if !ok {
		return false, true
	}
	name := filepath.Join(d.root, filepath.FromSlash(clean))
	kind := stat(name)
	if kind == rights.Directory {
		kind = stat(filepath.Join(name, indexFile))
	}
	if kind == rights.Absent && isExtensionless(clean) {
		kind = stat(name + pageExt)
	}
	return kind == rights.Regular, kind != rights.Unknown
}

// findTimeout is how long a request waits for the disk before it goes to the app instead.
const findTimeout = time.Second

// Find is like Peek, but waits for the disk. After a timeout, all calls return false immediately until the disk responds.
func (d *Folder) Find(urlPath string) bool {
	if d.stalled.Load() > 0 {
		return false
	}
	found := make(chan bool, 1)
	go func() { // exits when the disk responds
		exists, _ := d.hasFile(urlPath, d.tree.StatKind)
		found <- exists
	}()
	t := time.NewTimer(findTimeout)
	defer t.Stop()
	select {
	case exists := <-found:
		return exists
	case <-t.C:
	}
	d.stalled.Add(1)
	go func() {
		<-found
		d.stalled.Add(-1)
	}()
	return false
}

type file struct {
	*rights.File
	name    string
	isIndex bool // the request named its folder
	content contentInfo
}

// openFile opens the file for a decoded request path. Private files (files with secrets) are reported as missing.
func (d *Folder) openFile(urlPath string) (file, error) {
	clean, ok := cleanPath(urlPath)
	if !ok {
		return file{}, fs.ErrNotExist
	}
	f := file{name: clean}
	var err error
	if f.File, err = d.tree.Open(f.name); errors.Is(err, rights.ErrFolder) {
		f.name, f.isIndex = path.Join(f.name, indexFile), true
		f.File, err = d.tree.Open(f.name)
	}
	if errors.Is(err, fs.ErrNotExist) && isExtensionless(clean) {
		f.name, f.isIndex = clean+pageExt, false
		f.File, err = d.tree.Open(f.name)
	}
	if err != nil {
		return f, fmt.Errorf("open a file of a site: %w", err)
	}
	f.content, err = d.contents.inspectFile(f)
	if f.content.private = f.content.private || d.isImportedSecret(f.name); err != nil || f.content.private {
		f.Close()
		return f, fs.ErrNotExist
	}
	return f, nil
}
