package appdata

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/store/spec"
)

// incomingFolder, in the data folder, holds another server's data until all of it has arrived.
const incomingFolder = "incoming"

const maxListedConflicts = 1000

// ReceiveData merges an archive of SendData into this server's data. Of two files that differ, one goes to the leftovers for good.
func (t *Transfers) ReceiveData(in api.DataMove, archive io.Reader) (out api.DataMoveResult, _ error) {
	if !t.restoreMu.TryLock() {
		return out, api.Errorf(api.CodeConflict, "wait for its end", "another move or restore is under way")
	}
	defer t.restoreMu.Unlock()
	project, staging := foldername.Of(in.Bundle.Project), filepath.Join(t.opts.Folder, incomingFolder)
	t.removeStaging(staging)
	defer t.removeStaging(staging)
	if err := errors.Join(createFolder(staging, 0o700), CheckDiskSpace(staging, in.Bytes)); err != nil {
		return out, err
	}
	arrived, err := backup.Extract(archive, backup.Destination{Dir: staging, MapOwner: t.mapRestoredOwner,
		SeededFor: func(string) backup.SeededFunc { return sharedState{}.isSeeded }})
	if err != nil {
		return out, err
	}
	own, err := t.findMovable(in.Bundle)
	err = errors.Join(err, t.checkUnused(in.Bundle, own))
	var names []string
	for _, p := range arrived.Paths {
		names = append(names, p.Name)
		if p.State != backup.Restored {
			err = errors.Join(err, fmt.Errorf("store %s: %s", p.Name, p.Reason))
		}
		if err == nil && spec.Within(p.Name, spec.FoundInHome) {
			_, err = t.prepareUserHome(project)
		}
	}
	if err != nil {
		return out, err
	}
	m := t.newMerger(in, filepath.Join(staging, project), names)
	for _, name := range names {
		err = errors.Join(err, m.mergePath(name))
	}
	if in.Prevails && err == nil { // a repeated move must not take the other server's copy for the original
		err = t.handovers.withProject(project, func(u *usage) error {
			u.Since = in.Since
			return t.handovers.saveUsage(u)
		})
	}
	defer t.WrittenPaths() // renews OwnData
	return m.result, errors.Join(err, t.keepImported(project, in.Bundle.Name, arrived.Paths), syncDisk(staging))
}

func (t *Transfers) removeStaging(dir string) {
	err := os.RemoveAll(dir)
	if err != nil {
		t.log.Warn("cannot remove the copy of another server's data", "path", dir, "err", err)
	}
}

func syncDisk(dir string) error {
	folder, err := rights.OpenFolder(dir, 0)
	if err != nil {
		return err
	}
	defer folder.Close()
	return folder.Sync()
}

type merger struct {
	transfers *Transfers
	staging   string // has the arrived files of the project, and its name
	prevails  bool
	loser     string // the server whose versions are set aside
	deployed  map[string]bundle.PackedFile
	result    api.DataMoveResult
}

func (t *Transfers) newMerger(in api.DataMove, staging string, paths []string) *merger {
	m := &merger{transfers: t, staging: staging, prevails: in.Prevails, loser: in.From, deployed: make(map[string]bundle.PackedFile)}
	if in.Prevails {
		m.loser = t.opts.Node
	}
	m.result.Folder = filepath.Join(t.opts.Folder, leftoverFolder, filepath.Base(staging),
		foldername.Of(m.loser)+"-"+formatNow()+supersededSuffix)
	files, _ := t.selectFiles(in.Bundle.Name, paths) // without the bundle, a deployed file counts as one more version
	for _, f := range files {
		m.deployed[f.Path] = f
	}
	return m
}

func (m *merger) mergePath(name string) error {
	root, rel := m.transfers.locateData(filepath.Base(m.staging), name)
	st, err := rights.Lstat(filepath.Join(m.staging, name))
	if err == nil {
		err = errors.Join(createFolder(root, traverseOnly), makeFolders(root, path.Dir(rel), int(st.Uid), int(st.Gid)))
	}
	if err != nil {
		return err
	}
	return m.mergeEntry(name, filepath.Join(root, rel))
}

func (m *merger) mergeEntry(name, to string) error {
	from := filepath.Join(m.staging, name)
	switch {
	case !pathExists(to), isRealFolder(from) && canRenameFolder(to) && !hasEntries(to):
		return moveWithJournals(from, to)
	case canMergeFolders(from, to):
		return m.mergeFolder(name, to)
	case haveSameContents(from, to), m.isAsDeployed(name, from):
		return nil
	case m.isAsDeployed(name, to):
		return moveWithJournals(from, to)
	case !m.prevails:
		return m.setAside(name, from)
	}
	if err := m.setAside(name, to); err != nil {
		return err
	}
	return moveWithJournals(from, to)
}

// canMergeFolders is false for two databases, whose files must never be mixed.
func canMergeFolders(from, to string) bool {
	if !isRealFolder(from) || !isFolder(to) {
		return false
	}
	return !isDatabaseFolder(from) || !isDatabaseFolder(to)
}

func (m *merger) mergeFolder(name, to string) error {
	entries, err := rights.Names(filepath.Join(m.staging, name))
	entries = slices.DeleteFunc(entries, func(entry string) bool { // a journal goes where its database does
		return datascan.TrimJournal(entry) != entry && datascan.IsSQLite(filepath.Join(m.staging, name, datascan.TrimJournal(entry)))
	})
	for _, entry := range entries {
		if err == nil {
			err = m.mergeEntry(name+"/"+entry, filepath.Join(to, entry))
		}
	}
	return err
}

func (m *merger) setAside(name, version string) error {
	keptAt, err := m.transfers.leftovers.moveInWith(moveWithJournals, version, m.result.Folder, name)
	m.result.ConflictCount++
	if len(m.result.Conflicts) < maxListedConflicts {
		m.result.Conflicts = append(m.result.Conflicts, api.DataConflict{Path: name, Node: m.loser, KeptAt: keptAt})
	}
	return err
}

func (m *merger) isAsDeployed(name, file string) bool {
	f, isDeployed := m.deployed[name]
	if !isDeployed || pathExists(file+"-wal") {
		return false
	}
	sum, err := f.Sum()
	return err == nil && hasSum(file, sum)
}

func haveSameContents(a, b string) bool {
	target, err := os.Readlink(a)
	if err == nil {
		other, _ := os.Readlink(b)
		return other == target
	}
	sum, err := sumFile(a)
	if err != nil || !hasSum(b, sum) {
		return false
	}
	hasWAL := pathExists(a+"-wal") || pathExists(b+"-wal")
	return !hasWAL || haveSameContents(a+"-wal", b+"-wal")
}

func isRealFolder(name string) bool {
	st, err := rights.Lstat(name)
	return err == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR
}

// isFolder also accepts an operator's link to another disk.
func isFolder(name string) bool {
	folder, err := rights.OpenFolder(name, 0)
	if err != nil {
		return false
	}
	defer folder.Close()
	return folder.IsTrusted()
}
