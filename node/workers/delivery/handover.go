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

	"golang.org/x/sys/unix"

	"meshnode/node/host/filewatch"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// handOvers pass shared paths from one release's folder to the next. DESIGN.md has the rules.
type handOvers struct {
	d *Delivery

	mu      sync.Mutex                    // mu is held while shared paths are moved, and guards what follows.
	usages  map[string]*usage             // by usage.project
	watcher *filewatch.Watcher            // nil until a file is shared
	watched map[string]string             // the folder of each shared file, by the file's path there
	running map[string][]supervisor.Files // one for each process, by app
	copied  map[string]bool               // homes that are only a second name of a saved file
	work    sync.WaitGroup
}

// BeforeStart lets a worker that is about to start see at each shared path what the app saw there last.
func (d *Delivery) BeforeStart(worker supervisor.Spec) error {
	if err := d.PrepareAccount(worker.Account); err != nil {
		return err
	}
	next, h := worker.Account.Files, d.handOvers
	if next.Folder == "" {
		d.Adopted(worker) // it may be the restart of an older version's worker
		return nil
	}
	return h.update(next.Folder, func(u *usage) error {
		err := h.collectReplaced(u)
		if u.Last[worker.App].Folder == next.Folder && u.find(next.Folder) != nil { // the files are where the worker looks for them
			h.report(err)
			err = nil
		} else if err == nil {
			err = h.enter(u, worker)
		}
		if err == nil {
			h.running[worker.App] = append(h.running[worker.App], next)
		}
		return err
	})
}

// Adopted counts a worker of the node's former process.
func (d *Delivery) Adopted(worker supervisor.Spec) {
	d.handOvers.mu.Lock()
	defer d.handOvers.mu.Unlock()
	if f := d.handOvers.filesOfWorker(worker); f.Folder != "" {
		d.handOvers.running[worker.App] = append(d.handOvers.running[worker.App], f)
	}
}

// filesOfWorker takes them from the working directory if an older version has started the worker.
func (h *handOvers) filesOfWorker(worker supervisor.Spec) supervisor.Files {
	releases := filepath.Join(h.d.o.Folder, releasesFolder)
	rest, inside := strings.CutPrefix(worker.Dir+"/", releases+"/")
	if parts := strings.SplitN(rest, "/", 3); worker.Account.Files.Folder == "" && inside && len(parts) == 3 {
		return supervisor.Files{Folder: filepath.Join(releases, parts[0], parts[1]), AppDir: strings.TrimSuffix(parts[2], "/")}
	}
	return worker.Account.Files
}

// AfterExit brings home what a worker has saved by a rename. If it was a successor that is refused, the app is where its other workers are.
func (d *Delivery) AfterExit(worker supervisor.Spec) {
	h, ended := d.handOvers, d.handOvers.filesOfWorker(worker)
	if ended.Folder == "" {
		return
	}
	h.report(h.update(ended.Folder, func(u *usage) error {
		runs, isThere := h.running[worker.App], func(f supervisor.Files) bool { return f.Folder == ended.Folder }
		if i := slices.IndexFunc(runs, isThere); i >= 0 {
			runs = slices.Delete(runs, i, i+1)
		}
		if h.running[worker.App] = runs; len(runs) == 0 {
			delete(h.running, worker.App)
		} else if isThere(u.Last[worker.App]) && !slices.ContainsFunc(runs, isThere) {
			u.Last[worker.App] = runs[len(runs)-1]
			h.report(h.save(u))
		}
		err := h.collectReplaced(u)
		if f := u.find(ended.Folder); f != nil && err == nil {
			err = h.relink(u, *f, true)
		}
		return err
	}))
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
			delete(h.copied, h.home(u, name))
			if !slices.Contains(u.Replaced, name) {
				u.Replaced = append(u.Replaced, name)
				h.report(h.save(u))
			}
			err = errors.Join(err, withPlace(f.Folder, inside, h.home(u, name), func(s *place) error { return s.moveHome(setAside) }))
		}
	}
	return err
}

// isInUse reports whether a running worker of the project shares a path.
func (h *handOvers) isInUse(u *usage, name string) bool {
	for _, runs := range h.running {
		for _, run := range runs {
			if f := u.find(run.Folder); f != nil && slices.Contains(f.Shared, name) {
				return true
			}
		}
	}
	return false
}

// relink makes the links of a folder again that are missing. If a path's last worker has just deleted one, the file leaves its home too.
func (h *handOvers) relink(u *usage, f supervisor.Files, deleted bool) (err error) {
	for _, name := range f.Shared {
		inside, outside := resolved(f.Folder, name)
		if path := filepath.Join(f.Folder, inside); outside != nil || exists(path) || !exists(filepath.Dir(path)) ||
			deleted && h.isInUse(u, name) {
			continue
		}
		err = errors.Join(err, withPlace(f.Folder, inside, h.home(u, name), func(s *place) (err error) {
			if deleted && kind(s.keeps, s.kept) == unix.S_IFREG {
				err = s.keeps.Rename(s.kept, s.kept+".older")
			}
			return errors.Join(err, s.in.Symlink(s.stays, s.name))
		}))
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
	next, known := worker.Account.Files, u.find(worker.Account.Files.Folder) != nil
	owner, group, err := supervisor.Owner(worker.Account)
	for _, name := range next.Shared {
		if err == nil {
			err = makeFolders(h.home(u, ""), filepath.Dir(name), owner, group)
		}
		if err == nil {
			err = h.followMove(u, worker, name)
		}
		for _, f := range h.sources(u, worker, name) {
			if err == nil {
				err = h.takeOver(u, f, name)
			}
		}
		if err == nil && !known {
			err = h.linkNew(u, next, name, owner, group)
		}
	}
	if err == nil && known {
		err = h.relink(u, *u.find(next.Folder), false)
	}
	if err != nil {
		return err
	}
	folders, last := u.Folders, u.Last[worker.App]
	if u.Last[worker.App] = next; !known {
		next.Shared = slices.Clone(next.Shared)
		u.Folders = append(u.Folders, next)
		h.forgetDroppedSeeds(u, next)
	}
	if err := h.save(u); err != nil && !known && len(next.Shared) > 0 { // else a full disk is no reason not to start
		u.Folders, u.Last[worker.App] = folders, last
		return err
	}
	h.watch(u)
	return nil
}

// sources are the last folders of the apps that are to share a path. A step or a new app may start before the one that has the data.
func (h *handOvers) sources(u *usage, worker supervisor.Spec, name string) (out []*supervisor.Files) {
	c := h.d.o.Config()
	apps := slices.DeleteFunc(slices.Sorted(maps.Keys(u.Last)), func(app string) bool {
		return app == worker.App || !slices.Contains(comingPaths(c, app), name)
	})
	if worker.Restart.Off { // its own folder may be of a much older release
		apps = append(apps, worker.App)
	} else {
		apps = slices.Insert(apps, 0, worker.App)
	}
	for _, app := range apps {
		if f := u.find(u.Last[app].Folder); f != nil && f.Folder != worker.Account.Files.Folder && exists(f.Folder) {
			out = append(out, f)
		}
	}
	return out
}

// comingPaths are the shared paths of an app, or those that an open deployment is about to give it.
func comingPaths(c *spec.Cluster, app string) []string {
	if d, open := c.Deploying(app); open && d.Items[d.IndexOf(app)].Want != nil {
		return d.Items[d.IndexOf(app)].Want.Bundle.SharedPaths
	}
	return c.Apps.Named(app).Bundle.SharedPaths
}

// takeOver shares a path in a folder that has run without that. It is linked even if it is empty, as the new release may be refused.
func (h *handOvers) takeOver(u *usage, f *supervisor.Files, name string) error {
	inside, err := resolved(f.Folder, name)
	if err != nil || slices.Contains(f.Shared, name) { // it is within a wider shared path, or not the release's
		return nil //nolint:nilerr // there is nothing to take
	}
	var owner unix.Stat_t
	if err = unix.Stat(f.Folder, &owner); err == nil {
		err = makeFolders(f.Folder, filepath.Dir(inside), int(owner.Uid), int(owner.Gid))
	}
	if errors.Is(err, unix.ENOTDIR) {
		return nil
	} else if err != nil {
		return err
	}
	return withPlace(f.Folder, inside, h.home(u, name), func(s *place) error {
		if s.in.Leads(s.name) != "" && !s.isLinked() { // a link of the project or the app
			return nil
		}
		if err := h.share(s, *f, inside); err != nil {
			return err
		}
		h.noteSeeded(u, *f, name)
		f.Shared = append(slices.DeleteFunc(f.Shared, func(p string) bool { return spec.Within(p, name) }), name)
		return h.save(u)
	})
}

// followMove moves a home whose name changes with the app's folder in the project, as when its whole workspace is deployed.
func (h *handOvers) followMove(u *usage, worker supervisor.Spec, name string) error {
	last, next := u.Last[worker.App], worker.Account.Files
	f, former := u.find(last.Folder), formerName(last.AppDir, next.AppDir, name)
	inside, _ := findOwn(h.home(u, ""), former)
	if f == nil || inside == "" || !slices.Contains(f.Shared, former) || slices.Contains(next.Shared, former) {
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
	inside, err := resolved(f.Folder, name)
	if err == nil {
		err = makeFolders(f.Folder, filepath.Dir(inside), owner, group)
	}
	if err != nil {
		return err
	}
	return withPlace(f.Folder, inside, h.home(u, name), func(s *place) (err error) {
		switch to := s.in.Leads(s.name); {
		case has(s.keeps, s.kept):
			err = s.link(h.d.left.rescuer(s, f, inside))
		case to != "" && !filepath.IsAbs(to): // within the project, where it leads to the same files in each release
		case !spec.LooksLikeFile(name) && (s.isLinked() || !has(s.in, s.name)):
			err = errors.Join(s.keeps.Make(s.kept, 0o755, owner, group), h.share(s, f, inside))
		default:
			err = h.share(s, f, inside)
			h.noteSeeded(u, f, name)
		}
		if err != nil {
			return err
		}
		return s.giveRootFiles(owner, group)
	})
}

// share moves home what the home lacks of a path, and links it. Other files that the app has written there are set aside.
func (h *handOvers) share(s *place, f supervisor.Files, inside string) error {
	setAside, rescue := h.d.left.keepSuperseded(f.Folder), h.d.left.rescuer(s, f, inside)
	if err := s.merge(setAside); err != nil {
		return err
	}
	return s.link(func(name string) error {
		late := *s // what an app that runs has written meanwhile
		late.name = name
		return errors.Join(late.merge(setAside), rescue(name))
	})
}
