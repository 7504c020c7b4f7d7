package files

import (
	"io"
	"path/filepath"
	"sync/atomic"
	"time"

	"meshnode/node/host/rights"
	"meshnode/node/portable/secrets/secretfile"
)

const (
	pagePollInterval = time.Second
	firstReadTimeout = 250 * time.Millisecond
	maxPageBytes     = 1 << 20 // longer pages are truncated
)

// Page is an error or maintenance page, reloaded in the background so that no request waits for the disk. Call Close when done.
type Page struct {
	path string
	user *rights.User
	text atomic.Pointer[[]byte] // nil if the file is unreadable or contains secrets
	done chan struct{}
}

// NewPage starts reading the file at an absolute path as user. It waits briefly for the first read.
func NewPage(path string, user *rights.User) *Page {
	p, loaded := &Page{path: path, user: user, done: make(chan struct{})}, make(chan struct{})
	go p.pollFile(loaded) // exits after Close, once any pending read returns
	timeout := time.NewTimer(firstReadTimeout)
	defer timeout.Stop()
	select {
	case <-loaded:
	case <-timeout.C:
	}
	return p
}

// Is reports whether the page has this path and user. p may be nil.
func (p *Page) Is(path string, user *rights.User) bool {
	return p != nil && p.path == path && p.user.Equal(user)
}

// Read returns the cached content, or nil if the file is unreadable. It does not block.
func (p *Page) Read() []byte {
	if text := p.text.Load(); text != nil {
		return *text
	}
	return nil
}

// Close stops reloading the page.
func (p *Page) Close() { close(p.done) }

func (p *Page) pollFile(loaded chan struct{}) {
	dir, name := filepath.Split(p.path)
	tree := rights.NewTree(dir, p.user)
	var size int64
	var modified time.Time
	t := time.NewTicker(pagePollInterval)
	defer t.Stop()
	for {
		f, err := tree.Open(name)
		switch {
		case err != nil:
			p.text.Store(nil)
		case p.text.Load() == nil || f.Size != size || !f.Modified.Equal(modified):
			size, modified = f.Size, f.Modified
			text, err := io.ReadAll(io.LimitReader(f, maxPageBytes))
			if err != nil || secretfile.ClassifyName(name) == secretfile.Secret || secretfile.IsPrivate(name, text) {
				p.text.Store(nil)
			} else {
				p.text.Store(&text)
			}
		}
		if err == nil {
			f.Close()
		}
		if loaded != nil {
			close(loaded)
			loaded = nil
		}
		select {
		case <-t.C:
		case <-p.done:
			return
		}
	}
}
