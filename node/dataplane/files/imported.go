package files

import (
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/secrets/secretfile"
)

// importsEvery is how long the list of imported files is used before the app files are read again.
const importsEvery = 2 * time.Second

// imports are the files from which the JavaScript app files at the top of a folder take their secrets. Nothing in such a
// file shows that it is private.
type imports struct {
	reading sync.Mutex // held while the app files are read
	last    atomic.Pointer[importList]
}

type importList struct {
	names map[string]bool // by their paths in the site
	read  time.Time
}

// isImportedSecret reports whether an app file takes a secret from the file of this name.
func (d *Folder) isImportedSecret(name string) bool {
	list := d.imports.last.Load()
	switch {
	case list != nil && time.Since(list.read) < importsEvery:
		return list.names[name]
	case list != nil && time.Since(list.read) < 2*importsEvery: // a busy site does not wait for the one request that reads
		if !d.imports.reading.TryLock() {
			return list.names[name]
		}
	default:
		d.imports.reading.Lock()
	}
	defer d.imports.reading.Unlock()
	if d.imports.last.Load() == list {
		d.imports.last.Store(&importList{d.findImports(), time.Now()})
	}
	return d.imports.last.Load().names[name]
}

func (d *Folder) findImports() map[string]bool {
	const top = "/site" // above it, ../ leads out of the folder
	read := func(name string) ([]byte, error) {
		inside, ok := strings.CutPrefix(name, top+"/")
		if !ok {
			return nil, fs.ErrNotExist
		}
		f, err := d.tree.Open("/" + inside)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return io.ReadAll(io.LimitReader(f, secretfile.MaxBytes))
	}
	found := make(map[string]bool)
	names, _ := d.tree.Names("/") // a folder may let its files be read, and not be listed
	for _, name := range names {
		if !secretfile.IsConfigScript(name) {
			continue
		}
		text, _ := read(path.Join(top, name)) // what cannot be read imports nothing
		for _, file := range secretfile.PlainSecretFiles(path.Join(top, name), text, read) {
			found[strings.TrimPrefix(file, top)] = true
		}
	}
	return found
}
