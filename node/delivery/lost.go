package delivery

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/rights"
)

// maxLost is how many places are named (count).
const maxLost = 5

// lost are the places in the folder of a release where the app has written something that the next one does not have. Caches and logs are left out: nobody misses them.
func (d *Delivery) lost(old release, shared []string) []string {
	count := make(map[string]int)
	var order []string
	for _, rel := range d.written(old, shared) {
		place := rel
		if dir, _, inside := strings.Cut(rel, "/"); inside {
			place = dir + "/"
		}
		if count[place] == 0 {
			order = append(order, place)
		}
		count[place]++
	}
	var out []string
	for _, place := range order[:min(len(order), maxLost)] {
		if strings.HasSuffix(place, "/") {
			place = fmt.Sprintf("%s (%d files)", place, count[place])
		}
		out = append(out, place)
	}
	return out
}

// written are the files that the app has written into the folder of a release, except shared files.
func (d *Delivery) written(old release, shared []string) (out []string) {
	if old.dir == "" {
		return nil
	}
	came, err := d.depot.Times(old.bundle, d.beside(strings.TrimSuffix(old.dir, retiredSuffix), ledgersFolder))
	if err != nil {
		return nil // nothing can be told
	}
	top, err := rights.OpenFolder(old.dir, 0)
	if err != nil {
		return nil
	}
	defer top.Close()
	skip := func(rel string) bool { return passing(rel) || slices.Contains(shared, rel) }
	eachFile(top, "", skip, func(rel string, modified time.Time) {
		if at, known := came[rel]; !known || at != modified.UnixMilli() {
			out = append(out, rel)
		}
	})
	return out
}

// eachFile visits the regular files below a folder by name, and leaves out what cannot be read. It asks the open folder
// for each file: looking whole paths up takes twice as long.
func eachFile(in *rights.Folder, prefix string, skip func(rel string) bool, visit func(rel string, modified time.Time)) {
	names, _ := in.Names()
	slices.Sort(names)
	for _, name := range names {
		rel := prefix + name
		if skip(rel) || len(rel) >= unix.PathMax { // that also bounds the open folders
			continue
		}
		switch s, err := in.Stat(name); {
		case err != nil:
		case s.Mode&unix.S_IFMT == unix.S_IFREG:
			visit(rel, time.Unix(s.Mtim.Unix()))
		case s.Mode&unix.S_IFMT == unix.S_IFDIR:
			if below, err := in.Below(name); err == nil {
				eachFile(below, rel+"/", skip, visit)
				below.Close()
			}
		}
	}
}

// same reports whether a file is as it came, or gone by now. Its size may be another one: programs of virtual environments are adapted, and keep their time.
func same(came map[string]int64, rel string, entry fs.DirEntry) bool {
	info, err := entry.Info()
	at, known := came[rel]
	return err != nil || known && at == info.ModTime().UnixMilli()
}

// passing reports whether something is of no use to the next release.
func passing(name string) bool {
	base := path.Base(name)
	return strings.Contains(strings.ToLower(base), "cache") || slices.Contains([]string{".log", ".pid", ".sock", ".tmp"}, path.Ext(base)) || slices.Contains([]string{"logs", "log", "tmp"}, base)
}
