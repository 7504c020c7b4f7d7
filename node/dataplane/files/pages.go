package files

import (
	"io"
	"path/filepath"
	"sync/atomic"
	"time"

	"meshnode/node/host/rights"
	"meshnode/node/secrets/secretfile"
)

const (
	pageEvery = time.Second            // how often a page is looked at
	pageFirst = 250 * time.Millisecond // how long the first look may take until others go on without it
	pageMost  = 1 << 20                // of a page (bytes); the rest is cut off
)

// Page is a single file that clients see while an app is not there. A goroutine reads it, so that no request waits for a disk. It needs Close.
type Page struct {
	path string
	user *rights.User
	text atomic.Pointer[[]byte] // nil = it cannot be read
	end  chan struct{}
}

// NewPage returns the file at an absolute path, as a user may read it. It waits a moment for the disk.
func NewPage(path string, user *rights.User) *Page {
	p, first := &Page{path: path, user: user, end: make(chan struct{})}, make(chan struct{})
	go p.follow(first) // ends with Close; a disk that hangs holds it until then
	limit := time.NewTimer(pageFirst)
	defer limit.Stop()
	select {
	case <-first:
	case <-limit.C:
	}
	return p
}

// Is reports whether the page is the one that NewPage would return.
func (p *Page) Is(path string, user *rights.User) bool {
	return p != nil && p.path == path && p.user.Same(user)
}

// Read returns what is in the file, nil if it cannot be read. It does not wait.
func (p *Page) Read() []byte {
	if text := p.text.Load(); text != nil {
		return *text
	}
	return nil
}

// Close ends the reading.
func (p *Page) Close() { close(p.end) }

// follow reads a page whenever it has changed.
func (p *Page) follow(first chan struct{}) {
	dir, name := filepath.Split(p.path)
	tree := rights.NewTree(dir, p.user)
	var size int64
	var modified time.Time
	t := time.NewTicker(pageEvery)
	defer t.Stop()
	for {
		f, err := tree.Open(name)
		switch {
		case err != nil:
			p.text.Store(nil)
		case p.text.Load() == nil || f.Size != size || !f.Modified.Equal(modified):
			size, modified = f.Size, f.Modified
			text, err := io.ReadAll(io.LimitReader(f, pageMost))
			if err != nil || secretfile.Named(name) == secretfile.Secret || secretfile.IsPrivate(name, text) {
				p.text.Store(nil)
			} else {
				p.text.Store(&text)
			}
		}
		if err == nil {
			f.Close()
		}
		if first != nil {
			close(first)
			first = nil
		}
		select {
		case <-t.C:
		case <-p.end:
			return
		}
	}
}
