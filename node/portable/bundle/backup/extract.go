//go:build linux && !client

package backup

import (
	"archive/tar"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

// Destination is where Extract puts files.
type Destination struct {
	Dir       string                          // the parent of all projects' shared folders
	SeededFor func(project string) SeededFunc // recognizes files copied from a release, which are not data
	MapOwner  OwnerMap
	// HomeOf returns the home folder of a project's user. If it is nil, files from a home stay in Dir, below spec.FoundInHome.
	HomeOf func(project string) (string, error)
}

// Extract restores a snapshot's shared paths (app data that outlasts releases). No file appears unless the snapshot is intact.
// Each path is restored as a whole, and only if the server has no data there, or Path.MayAdd allows it.
func Extract(src io.Reader, to Destination) (Result, error) {
	root, err := rights.OpenFolder(to.Dir, 0o711)
	if err != nil {
		return Result{}, err
	}
	defer root.Close()
	e := &extractor{root: root, Destination: to, owners: ownerCache{mapOwner: to.MapOwner, known: make(map[string]Owner)}}
	defer e.close()
	if err := readArchive(src, &e.summary, e.extractEntry); err != nil {
		return Result{}, err
	}
	result := Result{Paths: []Path{}}
	for _, t := range e.targets {
		if t.commitStaged(); t.declared {
			result.Paths = append(result.Paths, t.Path)
		}
	}
	return result, nil
}

type extractor struct {
	Destination
	root        *rights.Folder
	owners      ownerCache
	summary     Summary
	declared    []Path    // the shared paths listed by the sender
	targets     []*target // one per path being restored
	createdDirs []string  // parent folders created for the targets
}

func (e *extractor) extractEntry(h *tar.Header, body io.Reader) error {
	_, project, rel, ok := SplitShared(h.Name)
	isProjectAsFile := rel == "" && h.Typeflag != tar.TypeDir
	if !ok || isProjectAsFile {
		return fmt.Errorf("%s is not a shared file", h.Name)
	}
	if e.summary.Paths != nil {
		e.declared = e.summary.Paths
	}
	if err := e.owners.setLocalIDs(project, h); err != nil {
		return err
	}
	isParent := func(p Path) bool { return p.Project == project && strings.HasPrefix(p.Name, rel+"/") }
	isInside := func(p Path) bool { return p.Project == project && p.Contains(rel) }
	isFolder := h.Typeflag == tar.TypeDir
	isAboveDeclared := isFolder && slices.ContainsFunc(e.declared, isParent) && !slices.ContainsFunc(e.declared, isInside)
	if (isFolder && rel == "") || isAboveDeclared {
		e.createParentDir(path.Join(project, rel), h)
		return nil
	}
	t := e.findTarget(project, rel, h)
	if rel == t.Name && BeginsFoundData(h) {
		t.IsFound, t.IsLocal = true, beginsLocal(h)
	}
	t.addEntry(rel, h, body)
	return nil
}

// createParentDir creates an ancestor of a shared path. Errors are ignored here because restoring the path reports them.
func (e *extractor) createParentDir(name string, h *tar.Header) {
	parent, err := e.root.OpenFolder(path.Dir(name))
	if err != nil {
		return
	}
	defer parent.Close()
	if _, err := parent.Stat(path.Base(name)); err != nil {
		_ = parent.Mkdir(path.Base(name), os.FileMode(h.Mode)|0o700, h.Uid, h.Gid)
		e.createdDirs = append(e.createdDirs, name)
	}
}

// findTarget returns or creates the target for a file. A file outside all shared paths, such as a log, gets its own target.
func (e *extractor) findTarget(project, rel string, h *tar.Header) *target {
	for _, t := range slices.Backward(e.targets) {
		if t.Project == project && t.Contains(rel) {
			return t
		}
	}
	t := &target{Path: Path{Project: project, Name: rel}, isSeeded: e.SeededFor(project)}
	for _, p := range e.declared {
		if p.Project != project || !p.Contains(rel) {
			continue
		}
		if !t.declared || spec.Within(t.Name, p.Name) { // the outermost path wins
			t.Name = p.Name
			t.MayAdd = p.MayAdd
			t.declared = true
		}
	}
	t.projectDir, t.localName = filepath.Join(e.Dir, project), t.Name
	owner := Owner{UID: -1, GID: -1}
	if strings.HasPrefix(t.Name, spec.FoundInHome+"/") && e.HomeOf != nil {
		t.projectDir, t.err = e.HomeOf(project)
		t.localName, owner = strings.TrimPrefix(t.Name, spec.FoundInHome+"/"), Owner{UID: h.Uid, GID: h.Gid}
	}
	if t.err == nil {
		t.openDest(owner, len(e.targets))
	}
	e.targets = append(e.targets, t)
	return t
}

func (e *extractor) close() {
	for _, t := range e.targets {
		t.close()
	}
	for _, name := range slices.Backward(e.createdDirs) {
		if parent, err := e.root.OpenFolder(path.Dir(name)); err == nil {
			_ = parent.RemoveEmpty(path.Base(name)) // fails if files were restored into it
			parent.Close()
		}
	}
}
