package delivery

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"

	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// handOvers pass shared paths from one release's folder to the next. DESIGN.md has the rules.
type handOvers struct {
	d *Delivery

	mu      sync.Mutex        // mu is held while shared paths are moved, and guards what follows.
	usages  map[string]*usage // by usage.project
	watcher *fsnotify.Watcher // nil until a file is shared
	watched map[string]string // the folder of each shared file, by the file's path there
	work    sync.WaitGroup
}

// BeforeStart lets a worker that is about to start see at each shared path what the app saw there last.
func (d *Delivery) BeforeStart(worker supervisor.Spec) error {
	next, h := worker.Account.Files, d.handOvers
	if next.Folder == "" {
		return nil
	}
	return h.update(next.Folder, func(u *usage) error {
		err := h.collectReplaced(u)
		if u.Last[worker.App] == next.Folder && u.find(next.Folder) != nil { // the files are where the worker looks for them
			h.report(err)
			return nil
		}
		if err == nil {
			err = h.enter(u, worker)
		}
		return err
	})
}

// AfterExit brings home what a worker has saved by a rename.
func (d *Delivery) AfterExit(worker supervisor.Spec) {
	if folder := worker.Account.Files.Folder; folder != "" {
		d.handOvers.report(d.handOvers.update(folder, d.handOvers.collectReplaced))
	}
}

func (h *handOvers) report(err error) {
	if err != nil {
		h.d.log.Error("a shared path stays in the folder of its release", "err", err)
	}
}

func (h *handOvers) home(u *usage, name string) string {
	return filepath.Join(h.d.o.Folder, sharedFolder, u.project, name)
}

// collectReplaced moves home each file or folder that an app has put in the place of a link. Of two, the older release's wins: it is
// the one that has served.
func (h *handOvers) collectReplaced(u *usage) (err error) {
	moved := make(map[string]bool)
	for _, f := range slices.Backward(u.Folders) {
		for _, name := range f.Shared {
			inside, mode := findOwn(f.Folder, name)
			if inside == "" {
				continue
			}
			setAside := h.d.left.keepSuperseded(f.Folder)
			if mode.IsRegular() && !moved[name] { // the app itself has replaced that version
				setAside = func(home string) error { return moveOut(home, home+".older") }
			}
			moved[name] = true
			err = errors.Join(err, withPlace(f.Folder, inside, h.home(u, name), func(s *place) error { return s.moveHome(setAside) }))
		}
	}
	return err
}

// findOwn returns where a folder has a file or a folder of its own at a path, and not a link; "" = it has none.
func findOwn(folder, name string) (inside string, mode fs.FileMode) {
	inside, err := resolved(folder, name)
	if err != nil {
		return "", 0
	}
	info, err := os.Lstat(filepath.Join(folder, inside))
	if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
		return "", 0
	}
	return inside, info.Mode()
}

// enter makes a folder the one in which an app runs. A crash at any point leaves a state from which it can begin again.
func (h *handOvers) enter(u *usage, worker supervisor.Spec) error {
	next := worker.Account.Files
	owner, group, err := supervisor.Owner(worker.Account)
	for _, name := range next.Shared {
		if err == nil {
			err = errors.Join(makeFolders(h.home(u, ""), filepath.Dir(name), owner, group), h.takeOver(u, worker, name))
		}
		if err == nil {
			err = h.linkNew(u, next, name, owner, group)
		}
	}
	if err != nil {
		return err
	}
	before, known := *u, u.find(next.Folder) != nil
	if !known {
		next.Shared = slices.Clone(next.Shared)
		u.Folders = append(u.Folders, next)
	}
	last := u.Last[worker.App]
	u.Last[worker.App] = next.Folder
	if err := h.save(u); err != nil && len(next.Shared) > 0 { // else a full disk is no reason not to start
		u.Folders, u.Last[worker.App] = before.Folders, last
		return err
	}
	h.watch(u)
	return nil
}

// takeOver moves home what the app had at a path before that was shared. A step or a new app may start first, and takes another app's.
func (h *handOvers) takeOver(u *usage, worker supervisor.Spec, name string) error {
	next, home := worker.Account.Files, h.home(u, name)
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(u.Last)), func(app string) bool { return app == worker.App })
	apps := append([]string{worker.App}, others...)
	if worker.Restart.Off { // its own folder may be of a much older release
		apps = append(others, worker.App)
	}
	sharesIt := func(app string) bool {
		f := u.find(u.Last[app])
		return f != nil && slices.Contains(f.Shared, name)
	}
	for _, app := range apps {
		f := u.find(u.Last[app])
		if f == nil || f.Folder == next.Folder || app != worker.App && exists(home) {
			continue
		}
		taken := slices.ContainsFunc(others, sharesIt)
		if err := h.followMove(u, *f, next, name); err != nil {
			return err
		}
		inside, _ := findOwn(f.Folder, name)
		if inside == "" {
			continue
		}
		if err := withPlace(f.Folder, inside, home, func(s *place) error { return h.share(s, *f, inside, !taken) }); err != nil {
			return err
		}
		f.Shared = append(slices.DeleteFunc(f.Shared, func(p string) bool { return strings.HasPrefix(p+"/", name+"/") }), name)
		if err := h.save(u); err != nil {
			return err
		}
	}
	return nil
}

// followMove moves a home whose name changes with the app's folder in the project, as when its whole workspace is deployed.
func (h *handOvers) followMove(u *usage, last, next supervisor.Files, name string) error {
	former := formerName(last.AppDir, next.AppDir, name)
	inside, _ := findOwn(h.home(u, ""), former)
	if former == name || inside == "" || !slices.Contains(last.Shared, former) {
		return nil
	}
	setAside := h.d.left.keepSuperseded(last.Folder)
	return withPlace(h.home(u, ""), inside, h.home(u, name), func(s *place) error { return s.moveHome(setAside) })
}

// formerName is where a shared path was when the app had another folder in the project.
func formerName(before, now, name string) string {
	if rest, ok := strings.CutPrefix("/"+name, strings.TrimSuffix("/"+now, "/")+"/"); ok {
		return path.Join(before, rest)
	}
	return name
}

// linkNew makes a path a link in a folder that has not run yet. Deployed files fill only a home that does not exist.
func (h *handOvers) linkNew(u *usage, f supervisor.Files, name string, owner, group int) error {
	if u.find(f.Folder) != nil {
		return nil
	}
	inside, err := resolved(f.Folder, name)
	if err != nil {
		return err
	}
	if err := makeFolders(f.Folder, filepath.Dir(inside), owner, group); err != nil {
		return err
	}
	err = withPlace(f.Folder, inside, h.home(u, name), func(s *place) error {
		switch to := s.in.Leads(s.name); {
		case has(s.keeps, s.kept):
			return s.link(h.d.left.rescuer(s, f, inside))
		case to != "" && !filepath.IsAbs(to): // within the project, where it leads to the same files in each release
			return nil
		case !spec.LooksLikeFile(name) && (s.isLinked() || !has(s.in, s.name)):
			if err := s.keeps.Make(s.kept, 0o755, owner, group); err != nil {
				return err
			}
		}
		return h.share(s, f, inside, false)
	})
	return errors.Join(err, handOver(h.home(u, name), owner, group))
}

// share merges a path of a folder into its home, and links it. If overrides is set, what the app has written wins.
func (h *handOvers) share(s *place, f supervisor.Files, inside string, overrides bool) error {
	isWritten := sync.OnceValue(func() writtenTest { return h.d.writtenIn(f) })
	wins := func(rel string, st unix.Stat_t) bool { return overrides && isWritten()(rel, modified(st)) }
	if err := s.merge(inside, wins, h.d.left.keepSuperseded(f.Folder)); err != nil {
		return err
	}
	return s.link(h.d.left.rescuer(s, f, inside))
}
