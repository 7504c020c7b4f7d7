//go:build linux && !client

package backup

import (
	"archive/tar"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

// Extract puts the shared folders of a snapshot into dir, the folder of all projects' shared folders. No file appears unless the snapshot
// is whole. Each shared path returns as a whole, and only if the server has no data there. seedsOf returns the test for one project.
func Extract(from io.Reader, dir string, seedsOf func(project string) SeedTest, mapOwner OwnerMap) (Result, error) {
	top, err := rights.OpenFolder(dir, 0o711)
	if err != nil {
		return Result{}, err
	}
	defer top.Close()
	e := &extractor{top: top, seedsOf: seedsOf, owners: ownerIDs{mapOwner: mapOwner, known: make(map[string]Owner)}}
	defer e.close()
	if err := read(from, &e.summary, e.add); err != nil {
		return Result{}, err
	}
	result := Result{Paths: []Path{}, announced: e.announced}
	for _, t := range e.targets {
		if t.commit(); !e.announced || t.declared {
			result.Paths = append(result.Paths, t.Path)
		}
	}
	return result, nil
}

type extractor struct {
	top       *rights.Folder
	seedsOf   func(string) SeedTest
	owners    ownerIDs
	summary   Summary
	announced bool
	declared  []Path
	targets   []*target
	made      []string // folders on the way to the targets
}

func (e *extractor) add(h *tar.Header, body io.Reader) error {
	_, project, rel, ok := SplitShared(h.Name)
	if !ok || rel == "" && h.Typeflag != tar.TypeDir {
		return fmt.Errorf("%s is no shared file", h.Name)
	}
	if e.summary.Paths != nil {
		e.declared, e.announced = e.summary.Paths, true
	}
	if err := e.owners.translate(project, h); err != nil {
		return err
	}
	leadsOn := func(p Path) bool { return p.Project == project && strings.HasPrefix(p.Name, rel+"/") }
	isInside := func(p Path) bool { return p.Project == project && p.Holds(rel) }
	if h.Typeflag == tar.TypeDir && (rel == "" || slices.ContainsFunc(e.declared, leadsOn) && !slices.ContainsFunc(e.declared, isInside)) {
		e.makeFolder(path.Join(project, rel), h)
		return nil
	}
	e.findTarget(project, rel).add(rel, h, body)
	return nil
}

// makeFolder makes a folder on the way to a shared path. If it fails, so does that path, with the reason.
func (e *extractor) makeFolder(name string, h *tar.Header) {
	in, err := e.top.Below(path.Dir(name))
	if err != nil {
		return
	}
	defer in.Close()
	if _, err := in.Stat(path.Base(name)); err != nil {
		_ = in.Make(path.Base(name), os.FileMode(h.Mode)|0o700, h.Uid, h.Gid)
		e.made = append(e.made, name)
	}
}

// findTarget returns the target of a file. One outside the shared paths, such as a log file, gets a target of its own.
func (e *extractor) findTarget(project, rel string) *target {
	for _, t := range slices.Backward(e.targets) {
		if t.Project == project && t.Holds(rel) {
			return t
		}
	}
	t := &target{Path: Path{Project: project, Name: rel}, isSeeded: e.seedsOf(project)}
	for _, p := range e.declared {
		if p.Project == project && p.Holds(rel) && (!t.declared || spec.Within(t.Name, p.Name)) {
			t.Name, t.declared = p.Name, true
		}
	}
	t.open(e.top, len(e.targets))
	e.targets = append(e.targets, t)
	return t
}

func (e *extractor) close() {
	for _, t := range e.targets {
		t.close()
	}
	for _, name := range slices.Backward(e.made) {
		if in, err := e.top.Below(path.Dir(name)); err == nil {
			_ = in.RemoveEmpty(path.Base(name)) // it stays if it has got files
			in.Close()
		}
	}
}
