package appdata

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/copies/packs"
	"meshnode/node/host/pipe"
	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/store/spec"
)

// selectValuable returns a project with those of its shared paths that are worth a copy.
func (t *Transfers) selectValuable(project string) spec.Bundle {
	return spec.Bundle{Project: project, SharedPaths: SelectValuable(t.listProjects()[project])}
}

// AddData writes a project's data for an hourly copy, and returns its paths.
func (t *Transfers) AddData(project string, w *backup.Writer) (paths []backup.Path, _ error) {
	folder := foldername.Of(project)
	err := t.keepForExport(folder)
	if err != nil { // the rest is worth its copy
		w.AddMissing(err.Error())
	}
	m, err := t.listMovable(t.selectValuable(project))
	if err != nil {
		return nil, err
	}
	for _, name := range m.listPaths() {
		paths = append(paths, backup.Path{Project: folder, Name: name})
	}
	if len(paths) == 0 {
		return nil, nil
	}
	return paths, t.addProject(w, m)
}

// RecoverData adds the files of a copy that this server lacks. It replaces none: where it has another version, that of the copy goes to
// the leftovers.
func (t *Transfers) RecoverData(ctx context.Context, in api.DataMove, from *packs.Reader) (out api.DataMoveResult, _ error) {
	project := foldername.Of(in.Bundle.Project)
	_ = t.keepForExport(project) // so that files in the release's folder count; RestoreShared logs a failure
	present, err := t.listMovable(t.selectValuable(in.Bundle.Project))
	if err != nil {
		return out, err
	}
	if in.Copy.NeedsEmpty && len(present.withoutLocal().listPaths()) > 0 {
		return out, api.Errorf(api.CodeConflict, "", "%s has files of %s already", t.opts.Node, in.Bundle.Project)
	}
	plan := t.sortEntries(project, from, in.Copy.Path)
	if plan.matches == 0 && in.Copy.Path != "" {
		return out, api.Errorf(api.CodeNotFound, "", "the copy has no %s", in.Copy.Path)
	}
	out.Files, out.Bytes = measureEntries(plan.absent)
	_, asideBytes := measureEntries(plan.differing)
	err = CheckDiskSpace(filepath.Join(t.opts.Folder, sharedFolder, project), out.Bytes+asideBytes)
	if err != nil {
		return out, err
	}
	result, err := unpackEntries(ctx, from, slices.Concat(plan.folders, plan.absent), t.RestoreShared)
	if err != nil {
		return out, err
	}
	err = checkRestored(result)
	if err != nil {
		return out, err
	}
	for _, p := range from.Paths {
		if !slices.ContainsFunc(plan.differing, func(e packs.Entry) bool { return p.Contains(findRelative(e)) }) {
			out.Paths = append(out.Paths, p.Name)
		}
	}
	return out, t.setAside(ctx, from, plan, &out)
}

func checkRestored(result backup.Result) error {
	for _, p := range result.Paths {
		if p.State == backup.Failed || p.State == backup.Kept {
			return fmt.Errorf("%s is not restored: %s", p.Name, cmp.Or(p.Reason, "the app has written there meanwhile; repeat the command"))
		}
	}
	return nil
}

func (t *Transfers) setAside(ctx context.Context, from *packs.Reader, plan restorePlan, out *api.DataMoveResult) error {
	if len(plan.differing) == 0 {
		return nil
	}
	dir := filepath.Join(t.opts.Folder, leftoverFolder, plan.project, "copy-"+time.Now().UTC().Format("20060102-150405.000"))
	parent, err := rights.OpenFolder(filepath.Dir(dir), 0o700)
	if err != nil {
		return err
	}
	parent.Close()
	nothingIsSeeded := func(string) backup.SeededFunc { return func(string, time.Time) bool { return false } }
	isNeeded := make(map[string]bool)
	for _, e := range plan.differing {
		for name := e.Name; name != "."; name = path.Dir(name) {
			isNeeded[name+"/"] = true
		}
	}
	folders := slices.DeleteFunc(slices.Clone(plan.folders), func(e packs.Entry) bool { return !isNeeded[e.Name] })
	result, err := unpackEntries(ctx, from, append(folders, plan.differing...), func(archive io.Reader) (backup.Result, error) {
		return backup.Extract(archive, backup.Destination{Dir: dir, SeededFor: nothingIsSeeded, MapOwner: t.mapRestoredOwner})
	})
	out.Folder, out.ConflictCount = filepath.Join(dir, plan.project), len(plan.differing)
	for _, e := range plan.differing[:min(len(plan.differing), maxListedConflicts)] {
		out.Conflicts = append(out.Conflicts, api.DataConflict{Path: findRelative(e), KeptAt: filepath.Join(out.Folder, findRelative(e))})
	}
	return errors.Join(err, checkRestored(result))
}

// unpackEntries passes entries on as a snapshot's shared paths.
func unpackEntries(ctx context.Context, from *packs.Reader, entries []packs.Entry, unpack func(io.Reader) (backup.Result, error),
) (result backup.Result, _ error) {
	paths := slices.Clone(from.Paths)
	for i := range paths {
		paths[i].MayAdd = true
	}
	err := pipe.Run(ctx, func(ctx context.Context, to io.Writer) error {
		w := backup.NewWriter(to)
		err := w.DeclarePaths(paths)
		if err != nil {
			return err
		}
		err = from.Write(ctx, entries, w)
		if err != nil {
			return err
		}
		return w.Close()
	}, func(_ context.Context, archive io.Reader) (err error) {
		result, err = unpack(archive)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, archive)
		return err
	})
	return result, err
}

func measureEntries(entries []packs.Entry) (files int, bytes int64) {
	for _, e := range entries {
		bytes += e.Size
	}
	return len(entries), bytes
}

func findRelative(e packs.Entry) string {
	_, _, rel, _ := backup.SplitShared(e.Name)
	return rel
}

// restorePlan sorts the entries of a copy. Those that the server has as they were are in no list.
type restorePlan struct {
	project                    string
	folders, absent, differing []packs.Entry
	matches                    int // entries at or below the wanted path
}

// sortEntries treats a database as one unit, since a part of an older version would damage it. wanted may be empty.
func (t *Transfers) sortEntries(project string, from *packs.Reader, wanted string) restorePlan {
	plan := restorePlan{project: project}
	names := make(map[string]bool)
	for _, e := range from.Entries {
		names[findRelative(e)] = true
	}
	units := make(map[string][]packs.Entry)
	for _, e := range from.Entries {
		rel := findRelative(e)
		unit := findUnit(rel, names)
		isInside := wanted == "" || spec.Within(rel, wanted) || unit == findUnit(wanted, names)
		if isInside {
			plan.matches++
		}
		leadsToWanted := rel == "" || spec.Within(wanted, rel)
		switch {
		case e.Type == tar.TypeDir && (isInside || leadsToWanted):
			plan.folders = append(plan.folders, e)
		case e.Type == tar.TypeDir || !isInside:
		default:
			units[unit] = append(units[unit], e)
		}
	}
	isEmpty := t.findEmptyPaths(project, from.Paths)
	for _, unit := range slices.Sorted(maps.Keys(units)) {
		switch {
		case isEmpty(unit) || t.lacksUnit(project, unit):
			plan.absent = append(plan.absent, units[unit]...)
		case slices.ContainsFunc(units[unit], func(e packs.Entry) bool { return !t.hasEntry(project, e) }):
			plan.differing = append(plan.differing, units[unit]...)
		}
	}
	return plan
}

// findUnit returns the database that a name of a copy belongs to, or else the name.
func findUnit(rel string, names map[string]bool) string {
	unit := rel
	if names[datascan.TrimJournal(rel)] {
		unit = datascan.TrimJournal(rel)
	}
	for folder := rel; filepath.IsLocal(folder) && folder != "."; folder = path.Dir(folder) {
		if datascan.IsDatabaseFolder(func(name string) bool { return names[folder+"/"+name] }) {
			unit = folder
		}
	}
	return unit
}

// findEmptyPaths tells whether a name is in a path that has only the files of a release, which a restore replaces.
func (t *Transfers) findEmptyPaths(project string, paths []backup.Path) func(rel string) bool {
	isSeeded := t.readShared(project).isSeeded
	empty := slices.DeleteFunc(slices.Clone(paths), func(p backup.Path) bool {
		root, rel := t.locateData(project, p.Name)
		return backup.HasData(root, rel, isSeeded)
	})
	return func(rel string) bool {
		return slices.ContainsFunc(empty, func(p backup.Path) bool { return p.Contains(rel) })
	}
}

// lacksUnit is false if even a journal is left.
func (t *Transfers) lacksUnit(project, unit string) bool {
	name := filepath.Join(t.locateData(project, unit))
	if isRealFolder(name) {
		return !hasEntries(name)
	}
	return !pathExists(name) && !slices.ContainsFunc(journalSuffixes(), func(suffix string) bool { return pathExists(name + suffix) })
}

// hasEntry also accepts the whole second that an earlier restore has set.
func (t *Transfers) hasEntry(project string, e packs.Entry) bool {
	st, err := rights.Lstat(filepath.Join(t.locateData(project, findRelative(e))))
	if err != nil {
		return false
	}
	if e.Type == tar.TypeSymlink {
		return st.Mode&unix.S_IFMT == unix.S_IFLNK
	}
	isSameTime := modTime(st).UnixNano() == e.Modified || modTime(st).Equal(time.Unix(0, e.Modified).Truncate(time.Second))
	return st.Size == e.Size && isSameTime
}
