package files

import (
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/portable/secrets/secretfile"
)

const importsTTL = 2 * time.Second

// importCache lists the files from which JavaScript configs in the site's root import secrets. Their content alone would not reveal that.
type importCache struct {
	refreshMu sync.Mutex
	last      atomic.Pointer[importList]
}

type importList struct {
	names  map[string]bool // paths within the site
	readAt time.Time
}

// mayInclude does not block, so it is true for every name while the list is outdated.
func (c *importCache) mayInclude(name string) bool {
	list := c.last.Load()
	return list == nil || time.Since(list.readAt) >= importsTTL || list.names[name]
}

func (d *Folder) isImportedSecret(name string) bool {
	list := d.imports.last.Load()
	switch {
	case list != nil && time.Since(list.readAt) < importsTTL:
		return list.names[name]
	case list != nil && time.Since(list.readAt) < 2*importsTTL: // use the slightly stale list while another request refreshes it
		if !d.imports.refreshMu.TryLock() {
			return list.names[name]
		}
	default:
		d.imports.refreshMu.Lock()
	}
	defer d.imports.refreshMu.Unlock()
	if d.imports.last.Load() == list {
		d.imports.last.Store(&importList{d.findImports(), time.Now()})
	}
	return d.imports.last.Load().names[name]
}

func (d *Folder) findImports() map[string]bool {
	const root = "/site" // virtual root, to detect imports that escape with ../
	read := func(name string) ([]byte, error) {
		rel, ok := strings.CutPrefix(name, root+"/")
		if !ok {
			return nil, fs.ErrNotExist
		}
		f, err := d.tree.Open("/" + rel)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return io.ReadAll(io.LimitReader(f, secretfile.MaxBytes))
	}
	found := make(map[string]bool)
	names, _ := d.tree.Names("/") // the folder may be readable but not listable
	for _, name := range names {
		if !secretfile.IsConfigScript(name) {
			continue
		}
		text, _ := read(path.Join(root, name)) // an unreadable file imports nothing
		for _, file := range secretfile.PlainSecretFiles(path.Join(root, name), text, read) {
			found[strings.TrimPrefix(file, root)] = true
		}
	}
	return found
}
