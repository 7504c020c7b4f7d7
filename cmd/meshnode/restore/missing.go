package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// covers reports whether p is a copy of a missing path.
func (p SharedPath) covers(lost spec.MissingData, path string) bool {
	return p.Project == foldername.Of(lost.Project) &&
		spec.Bundle{SharedPaths: []string{p.Name}}.Overlaps(strings.TrimPrefix(path, spec.FoundInRelease+"/"))
}

// selectCovered returns the part of the missing data that is among the paths.
func selectCovered(lost spec.MissingData, paths []SharedPath) spec.MissingData {
	lost.Paths = slices.DeleteFunc(slices.Clone(lost.Paths), func(path string) bool {
		return !slices.ContainsFunc(paths, func(p SharedPath) bool { return p.covers(lost, path) })
	})
	return lost
}

// forgetRestored ends the records of the missing data that has arrived.
func (r *Plan) forgetRestored(ctx context.Context, client *api.Client) error {
	if len(r.restored) == 0 {
		return nil
	}
	projects, err := api.Ask(ctx, client, api.OpProjects, api.None{})
	for _, lost := range projects.Missing {
		back := selectCovered(lost, slices.DeleteFunc(slices.Clone(r.restored), func(p SharedPath) bool { return p.Node != lost.Node }))
		if err == nil && len(back.Paths) > 0 {
			_, err = api.Ask(ctx, client, api.OpForgetData, back)
		}
	}
	return err
}

// listCopies returns the servers whose saved files stand for the missing data: the lost one first, and then those that had the path when
// the snapshot was saved and have given it away since.
func (s *Snapshot) listCopies(lost spec.MissingData, now api.Projects) (nodes []string) {
	for _, p := range s.Paths {
		held := spec.MissingData{Project: lost.Project, Paths: now.Data[lost.Project][p.Node]}
		hasOwnRecord := len(selectCovered(held, []SharedPath{p}).Paths) > 0 ||
			slices.ContainsFunc(now.Missing, func(m spec.MissingData) bool { return m.Project == lost.Project && m.Node == p.Node })
		switch {
		case slices.Contains(nodes, p.Node) || len(selectCovered(lost, []SharedPath{p}).Paths) == 0:
		case p.Node == lost.Node:
			nodes = slices.Insert(nodes, 0, p.Node)
		case !hasOwnRecord && s.hadData(p, lost.Project):
			nodes = append(nodes, p.Node)
		}
	}
	return nodes
}

// hadData tells an app's files from the empty or seeded folder that any server of the app has.
func (s *Snapshot) hadData(p SharedPath, project string) bool {
	saved := spec.MissingData{Project: project, Paths: s.Data[project][p.Node]}
	return len(selectCovered(saved, []SharedPath{p}).Paths) > 0
}

// Recovery brings missing data back from a snapshot.
type Recovery struct {
	Client   *api.Client
	Snapshot *Snapshot
	Projects api.Projects
	Report   func(string, ...any)
}

// Send gives a server the snapshot's copy of missing data, and returns the part that has arrived. It replaces no files.
func (r Recovery) Send(ctx context.Context, lost spec.MissingData, to string) (back spec.MissingData, _ error) {
	s, folder, plan := r.Snapshot, foldername.Of(lost.Project), Plan{report: r.Report}
	nodes := s.listCopies(lost, r.Projects)
	if len(nodes) == 0 {
		return back, fmt.Errorf("%s lacks %s; name a snapshot that was saved before that, and not with -partial", s.Name(), lost)
	}
	for _, node := range nodes {
		var paths []backup.Path
		for _, p := range s.Paths {
			if p.Node == node && p.Project == folder {
				p.MayAdd = true
				paths = append(paths, p.Path)
			}
		}
		result, err := SendShared(ctx, r.Client, to, paths, func(w *backup.Writer) error {
			return copySharedFolders(s, node, []string{folder}, w)
		})
		if err != nil {
			return back, err
		}
		for _, p := range result.Paths {
			plan.recordPathResult(SharedPath{Path: p, Node: node}, to, s.Arguments)
		}
		if node == nodes[0] { // the others' files only add to these
			back = selectCovered(lost, plan.restored)
		}
	}
	for _, gap := range plan.missing {
		r.Report("warning: %s", gap)
	}
	return back, nil
}
