package delivery

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/store/spec"
)

// Many programs save a file by writing another one and renaming that over it (lowdb, NeDB, editors). Of a shared path that is a link they replace the link: the newest
// data is in the release's folder then, and the next release would begin with older ones. So such a file gets a second name where it stays: a moment later, and before
// any worker starts. The link comes back when the release does not run any more, or not alone: an app must never find an older file than it has just written.

// How often it is looked for, where one release of a project runs, and where several see each other's files.
const (
	bringEvery = 250 * time.Millisecond
	bringOften = 25 * time.Millisecond
)

// sharer is the folder of a release that has shared paths.
type sharer struct {
	dir, root string
	project   string
	paths     []string
}

// sharers covers the releases that the configuration knows. Nothing else needs them, so they are found anew with each configuration.
func (d *Delivery) sharers(c *spec.Cluster) []sharer {
	if c == d.sharedBy.of {
		return d.sharedBy.all
	}
	seen := make(map[string]bool)
	d.sharedBy.of, d.sharedBy.all = c, nil
	for name, app := range d.deployedIn(c) {
		for _, past := range append(slices.Clone(c.History[name]), spec.Past{App: app}) {
			a := past.App
			if a.Bundle.IsZero() || len(a.Bundle.SharedPaths) == 0 || seen[d.folder(a)] {
				continue
			}
			seen[d.folder(a)] = true
			d.sharedBy.all = append(d.sharedBy.all, sharer{d.folder(a), d.shared(a), a.Bundle.Project, a.Bundle.SharedPaths})
		}
	}
	return d.sharedBy.all
}

// bring has the newest files of a project where they stay; "" = of all projects. starts is the folder of a release of which a worker is to start. It returns when to look again.
func (d *Delivery) bring(project, starts string) time.Duration {
	d.sharing.Lock()
	defer d.sharing.Unlock()
	again := bringEvery
	for _, s := range d.sharers(d.o.Cluster.State()) {
		if project != "" && s.project != project {
			continue
		}
		for _, name := range s.paths {
			full := filepath.Join(s.dir, filepath.FromSlash(name))
			if info, err := os.Lstat(full); err != nil || !info.Mode().IsRegular() && !info.IsDir() {
				continue // the usual case, a link; or the app has removed it
			}
			alone := d.runsAlone(s, starts)
			if !alone {
				again = bringOften
			}
			err := s.bring(name, alone)
			if err != nil && d.troubled[full] != err.Error() {
				d.log.Error("a shared file that was replaced cannot be brought to where it stays, and the next release would not see it", "path", full, "err", err)
			}
			if d.troubled[full] = ""; err != nil {
				d.troubled[full] = err.Error()
			}
		}
	}
	return again
}

// runsAlone reports whether the workers of a project all run in one folder.
func (d *Delivery) runsAlone(s sharer, starts string) bool {
	c := d.o.Cluster.State()
	runs := map[string]bool{starts: starts != ""}
	for name, app := range d.deployedIn(c) {
		if app.Bundle.Project != s.project {
			continue
		}
		for _, release := range d.o.Running(name) {
			if past, ok := c.Past(name, release); ok {
				runs[d.folder(past.App)] = true
			} else if release == app.Release {
				runs[d.folder(app)] = true
			}
		}
	}
	delete(runs, "")
	return len(runs) == 1 && runs[s.dir]
}

func (s sharer) bring(name string, alone bool) error {
	p, err := openPlace(s.dir, filepath.FromSlash(name), s.root, name)
	if err != nil {
		return err
	}
	if err = p.unfinished(); err == nil {
		switch kind(p.in, p.name) {
		case unix.S_IFREG:
			if alone {
				err = p.copyHome(p.name)
			} else {
				err = p.bringFile()
			}
		case unix.S_IFDIR:
			err = p.bringFolder()
		}
	}
	return errors.Join(err, p.close())
}

// changes is how often an app may replace a file while it is brought away (count); the next round goes on.
const changes = 8

// bringFile puts the file of a release in the place of the one that stays, and a link in its own. The app may replace it again at any moment.
func (s *place) bringFile() error {
	link := beside(s.name, "link")
	if err := s.stranded(link); err != nil {
		return err
	}
	for range changes {
		if err := s.copyHome(s.name); err != nil {
			return err
		}
		if err := s.in.Symlink(s.stays, link); err != nil {
			return err
		}
		if err := s.in.Exchange(link, s.in, s.name); err != nil { // the disk cannot exchange names
			return s.in.Move(link, s.in, s.name)
		}
		if kind(s.in, link) != unix.S_IFREG { // a release that runs has made something else of it
			return s.in.RemoveAll(link)
		}
		if same, err := s.home(link); err != nil || same {
			return errors.Join(err, s.in.Remove(link))
		}
		if err := s.stranded(link); err != nil {
			return err
		}
		if kind(s.in, s.name) != unix.S_IFREG {
			return nil
		}
	}
	return nil
}

// stranded brings a file home that had its name taken by a link before it had arrived, also by a crash.
func (s *place) stranded(link string) error {
	if kind(s.in, link) == unix.S_IFREG {
		if err := s.copyHome(link); err != nil {
			return err
		}
	}
	return s.in.RemoveAll(link)
}

// home reports whether a file of the release is the one that stays.
func (s *place) home(name string) (bool, error) {
	own, err := s.in.Stat(name)
	if err != nil {
		return false, err
	}
	kept, err := s.keeps.Stat(s.kept)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	return own.Ino == kept.Ino && own.Dev == kept.Dev, err
}

// copyHome gives a file of the release the name of the one that stays. That one is what it has replaced, unless it is newer, by another release that runs: then the older
// one is kept beside it.
func (s *place) copyHome(name string) error {
	if same, err := s.home(name); err != nil || same {
		return err
	}
	own, err := s.in.Stat(name)
	if err != nil {
		return err
	}
	as := s.kept
	switch kept, err := s.keeps.Stat(s.kept); {
	case err != nil && !errors.Is(err, unix.ENOENT):
		return err
	case err == nil && kept.Mode&unix.S_IFMT == unix.S_IFDIR:
		if err := s.aside(); err != nil {
			return err
		}
	case err == nil && kept.Mode&unix.S_IFMT == unix.S_IFREG && kept.Mtim.Nano() > own.Mtim.Nano():
		if as = s.kept + older; s.isOlder(own) {
			return nil
		}
	}
	arriving := beside(s.kept, "new")
	if err := s.keeps.RemoveAll(arriving); err != nil {
		return err
	}
	if err := s.in.Link(name, s.keeps, arriving); err != nil {
		return err
	}
	return s.keeps.Move(arriving, s.keeps, as)
}

// older is the end of the name of what gave way to something else.
const older = ".older"

// isOlder reports whether a file is kept beside the one that stays already.
func (s *place) isOlder(own unix.Stat_t) bool {
	there, err := s.keeps.Stat(s.kept + older)
	return err == nil && there.Ino == own.Ino && there.Dev == own.Dev
}

// aside keeps the folder that stays under another name: the app has made a new one. An empty one is no loss.
func (s *place) aside() error {
	if s.keeps.RemoveEmpty(s.kept) == nil {
		return nil
	}
	if err := s.keeps.RemoveAll(s.kept + older); err != nil {
		return err
	}
	return s.keeps.Move(s.kept, s.keeps, s.kept+older)
}

// bringFolder puts a folder that the app has made in the place of the link where the files stay.
func (s *place) bringFolder() error {
	if has(s.keeps, s.kept) {
		if err := s.aside(); err != nil {
			return err
		}
	}
	return s.adopt()
}
