package appdata

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/store/spec"
)

// movableData is the part of a project's data on this server that "meshnode data move" takes away.
type movableData struct {
	shared      backup.Tree
	inHome      []string
	localInHome []string // some of inHome
	since       int64
}

// listPaths returns the paths as an archive names them.
func (m movableData) listPaths() []string {
	paths := slices.Clone(m.shared.Paths)
	for _, name := range m.inHome {
		paths = append(paths, spec.FoundInHome+"/"+name)
	}
	return paths
}

// withoutLocal leaves out logs and the like, of which each server keeps its own.
func (m movableData) withoutLocal() movableData {
	isLocal := func(name string) bool { return slices.Contains(m.shared.Local, name) }
	m.shared.Paths = slices.DeleteFunc(slices.Clone(m.shared.Paths), isLocal)
	m.inHome = slices.DeleteFunc(slices.Clone(m.inHome), func(name string) bool { return slices.Contains(m.localInHome, name) })
	return m
}

// locateData returns the folder and the name in it of a path in a project's archive.
func (t *Transfers) locateData(project, name string) (root, rel string) {
	rel, isInHome := strings.CutPrefix(name, spec.FoundInHome+"/")
	if isInHome {
		return t.userHome(project), rel
	}
	return filepath.Join(t.opts.Folder, sharedFolder, project), name
}

func (t *Transfers) findMovable(b spec.Bundle) (m movableData, _ error) {
	if err := t.keepForExport(foldername.Of(b.Project)); err != nil {
		return m, err
	}
	m, err := t.listMovable(b)
	return m.withoutLocal(), err
}

// describeProject adds to a shared folder what is in the home of its project's user, and which paths are local.
func (t *Transfers) describeProject(shared backup.Tree, state sharedState) movableData {
	project := filepath.Base(shared.Dir)
	home := t.scanHome(project)
	shared.Local = t.listLocal(project, state)
	return movableData{shared: shared, inHome: home.ListKept(), localInHome: home.Local, since: state.since}
}

// listMovable sees only what is in the shared folder, or in the home of the project's user.
func (t *Transfers) listMovable(b spec.Bundle) (m movableData, _ error) {
	project := foldername.Of(b.Project)
	unmounted := t.findUnmounted(project, b.SharedPaths)
	if len(unmounted) > 0 {
		return m, api.Errorf(api.CodeConflict, "mount it", "the disk of %s is not mounted", spec.DescribePaths(unmounted))
	}
	state, dir := t.readShared(project), filepath.Join(t.opts.Folder, sharedFolder, project)
	found := slices.DeleteFunc(slices.Clone(state.kept), func(name string) bool { return isDeclared(state.last, name) })
	m = t.describeProject(backup.Tree{Dir: dir, Found: found, OnlyPaths: true}, state)
	for _, name := range slices.Concat(b.SharedPaths, found) {
		if backup.HasData(dir, name, state.isSeeded) && !datascan.IsOnNetworkDisk(filepath.Join(dir, name)) {
			m.shared.Paths = withPath(m.shared.Paths, name)
		}
	}
	return m, nil
}

// checkUnused fails if a process on this server may still write to the data.
func (t *Transfers) checkUnused(b spec.Bundle, m movableData) error {
	hasFound := len(m.inHome) > 0 || slices.ContainsFunc(m.shared.Paths, func(name string) bool { return !isInAny(name, b.SharedPaths) })
	return t.handovers.withProject(foldername.Of(b.Project), func(u *usage) error {
		for _, f := range t.handovers.listRunning(u) {
			if !strings.HasSuffix(f.Folder, managerSuffix) && (hasFound || slices.ContainsFunc(f.Shared, b.Overlaps)) {
				return api.Errorf(api.CodeConflict, "repeat the command when it has ended", "a process of %s still runs on %s", b.Project,
					t.opts.Node)
			}
		}
		return nil
	})
}

// MeasureData counts the files that SendData would send.
func (t *Transfers) MeasureData(b spec.Bundle) (api.DataMoveResult, error) {
	m, err := t.findMovable(b)
	out := api.DataMoveResult{Since: m.since}
	for _, name := range m.listPaths() {
		root, rel := t.locateData(foldername.Of(b.Project), name)
		name = filepath.Join(root, rel)
		if isFolder(name) {
			name += "/" // follows an operator's link to another disk
		}
		files, bytes := measureTree(name)
		_, journalBytes := measureTree(filepath.Clean(name) + "-wal")
		out.Files, out.Bytes = out.Files+max(files, 1), out.Bytes+bytes+journalBytes
	}
	return out, err
}

// SendData writes an archive of a project's undeclared data, and of the bundle's shared paths. It ends in a checksum only if it is whole.
func (t *Transfers) SendData(b spec.Bundle, out io.Writer) error {
	m, err := t.findMovable(b)
	if err = errors.Join(err, t.checkUnused(b, m)); err != nil {
		return err
	}
	var paths []backup.Path
	for _, name := range m.listPaths() {
		paths = append(paths, backup.Path{Project: foldername.Of(b.Project), Name: name})
	}
	w := backup.NewWriter(out)
	if err := errors.Join(w.DeclarePaths(paths), t.addProject(w, m)); err != nil {
		return err
	}
	if len(w.Summary.Missing) > 0 {
		return fmt.Errorf("cannot read %s", w.Summary.Missing[0])
	}
	return w.Close()
}

// ClearData moves the data that SendData has sent to the leftovers, so that no worker starts with an outdated copy.
func (t *Transfers) ClearData(b spec.Bundle) (api.DataMoveResult, error) {
	m, err := t.findMovable(b)
	if err = errors.Join(err, t.checkUnused(b, m)); err != nil {
		return api.DataMoveResult{}, err
	}
	project := foldername.Of(b.Project)
	folder := filepath.Join(t.opts.Folder, leftoverFolder, project, "moved-"+formatNow())
	for _, name := range m.listPaths() {
		if err == nil && !spec.IsEnvFile(name) {
			err = t.clearPath(filepath.Join(t.locateData(project, name)), folder, name)
		}
	}
	defer t.WrittenPaths() // renews OwnData
	return api.DataMoveResult{Folder: folder}, errors.Join(err, t.handovers.withProject(project, func(u *usage) error {
		maps.DeleteFunc(u.Deployed, func(rel string, _ deployedVersion) bool { return isInAny(rel, m.shared.Paths) })
		u.DeployedFrom, u.Since = "", time.Now().Unix()
		return t.handovers.saveUsage(u)
	}))
}

// clearPath moves a path to the leftovers. Of a folder, an empty one stays, because releases link to it.
func (t *Transfers) clearPath(from, folder, name string) error {
	st, err := rights.Lstat(from)
	wasFolder := isFolder(from)
	if err != nil {
		return err
	}
	if wasFolder && !canRenameFolder(from) {
		entries, err := rights.Names(from)
		for _, entry := range entries {
			if err == nil && entry != "lost+found" {
				_, err = t.leftovers.moveIn(filepath.Join(from, entry), folder, filepath.Join(name, entry))
			}
		}
		return err
	}
	if _, err := t.leftovers.moveInWith(moveWithJournals, from, folder, name); err != nil || !wasFolder {
		return err
	}
	return makeFolders(filepath.Dir(from), filepath.Base(from), int(st.Uid), int(st.Gid))
}

// canRenameFolder is false for a link to another disk, and for a mount point.
func canRenameFolder(name string) bool {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, name, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_TYPE, &st)
	if err != nil || st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return false
	}
	return isRealFolder(name) && areOnSameDisk(name, filepath.Dir(name))
}

func formatNow() string { return time.Now().UTC().Format("20060102-150405") }
