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
	"meshnode/node/secrets/secretfile"
)

// index is the file that a folder is answered with.
const index = "index.html"

// Folder is the files of a site.
type Folder struct {
	root string
	user *rights.User
	tree *rights.Tree
	late atomic.Int32 // looks that the disk has not answered in time (count)

	contents contents
	imports  imports
}

// NewFolder returns the files below the absolute path root, as a user may read them; nil = the user of this process.
func NewFolder(root string, user *rights.User) *Folder {
	return &Folder{root: root, user: user, tree: rights.NewTree(root, user)}
}

// Is reports whether the folder is the one that NewFolder would return.
func (d *Folder) Is(root string, user *rights.User) bool {
	return d != nil && d.root == root && d.user.Same(user)
}

// within is where a path leads in the folder; ok is false for what is never served.
func within(asked string) (name string, ok bool) {
	if strings.ContainsRune(asked, 0) {
		return "", false
	}
	clean := path.Clean("/" + asked)
	for part := range strings.SplitSeq(clean, "/") {
		if strings.HasPrefix(part, ".") && part != ".well-known" {
			return "", false
		}
	}
	return clean, secretfile.Named(clean) != secretfile.Secret
}

// pageEnding is that of pages which are asked for without it, as generators of static sites link them.
const pageEnding = ".html"

// isPage reports whether a path may mean a page without its ending.
func isPage(clean string) bool { return clean != "/" && path.Ext(clean) == "" }

// Look reports whether there is a file for the path of a request, as it stands there. It never waits for the disk: sure is false where that must tell.
func (d *Folder) Look(asked string) (has, sure bool) { return d.has(asked, rights.Peek) }

func (d *Folder) has(asked string, look func(string) rights.Kind) (has, sure bool) {
	decoded, err := url.PathUnescape(asked)
	if err != nil {
		return false, true
	}
	clean, ok := within(decoded)
	if !ok {
		return false, true
	}
	name := filepath.Join(d.root, filepath.FromSlash(clean))
	kind := look(name)
	if kind == rights.Directory {
		kind = look(filepath.Join(name, index))
	}
	if kind == rights.Absent && isPage(clean) {
		kind = look(name + pageEnding)
	}
	return kind == rights.Regular, kind != rights.Unknown
}

// findLimit is how long a request waits for the disk until the app answers it.
const findLimit = time.Second

// Find reports whether there is a file for the path of a request. Where the disk does not answer in time, the answer is no, and at once until it does.
func (d *Folder) Find(asked string) bool {
	if d.late.Load() > 0 {
		return false
	}
	found := make(chan bool, 1)
	go func() { // it ends when the disk answers
		has, _ := d.has(asked, d.tree.Look)
		found <- has
	}()
	t := time.NewTimer(findLimit)
	defer t.Stop()
	select {
	case has := <-found:
		return has
	case <-t.C:
	}
	d.late.Add(1)
	go func() {
		<-found
		d.late.Add(-1)
	}()
	return false
}

// file is a file of a site that is open.
type file struct {
	*rights.File
	name    string
	index   bool // it is the index of a folder
	content content
}

// open opens the file that a path means.
func (d *Folder) open(asked string) (file, error) {
	clean, ok := within(asked)
	if !ok {
		return file{}, fs.ErrNotExist
	}
	f := file{name: clean}
	var err error
	if f.File, err = d.tree.Open(f.name); errors.Is(err, rights.ErrFolder) {
		f.name, f.index = path.Join(f.name, index), true
		f.File, err = d.tree.Open(f.name)
	}
	if errors.Is(err, fs.ErrNotExist) && isPage(clean) {
		f.name, f.index = clean+pageEnding, false
		f.File, err = d.tree.Open(f.name)
	}
	if err != nil {
		return f, fmt.Errorf("open a file of a site: %w", err)
	}
	f.content, err = d.contents.of(f)
	if f.content.private = f.content.private || d.isImportedSecret(f.name); err != nil || f.content.private {
		f.Close()
		return f, fs.ErrNotExist
	}
	return f, nil
}
