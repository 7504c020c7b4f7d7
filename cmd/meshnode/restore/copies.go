package restore

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// NewerFiles are the hourly copies in a bucket that prevail over the files of a snapshot from there.
type NewerFiles struct {
	api.BucketAccess
	Since time.Time // of the snapshot
}

// restoreNewerFiles gives each server the last hourly copy of its predecessor's files. Where that fails, the snapshot's follow.
func (r *Plan) restoreNewerFiles(ctx context.Context, client *api.Client) {
	if r.newerFiles.URL == "" {
		return
	}
	all, err := api.Ask(ctx, client, api.OpFileCopies, api.FileCopiesQuery{Bucket: r.newerFiles.BucketAccess})
	if err == nil && all.Unread != "" {
		err = errors.New(all.Unread)
	}
	if err != nil {
		r.report("warning: the files are those of the night, as their hourly copies cannot be listed: %v", err)
		return
	}
	r.hasNewer = make(map[[2]string]bool)
	for _, pinned := range []bool{true, false} { // as in restoreShared
		for _, s := range all.Series {
			if hasPinnedApp(r.from.State, SharedFolder{Node: s.Node, Project: s.Project}) == pinned {
				r.restoreSeries(ctx, client, s)
			}
		}
	}
	// An empty copy means that the files have moved. Until their new server has made its first copy, only the snapshot has them.
	maps.DeleteFunc(r.hasNewer, func(key [2]string, _ bool) bool {
		return !slices.ContainsFunc(r.restored, func(p SharedPath) bool { return p.Project == key[1] })
	})
}

func (r *Plan) restoreSeries(ctx context.Context, client *api.Client, s api.FileSeries) {
	project := findProject(r.from.State, s.Project)
	isNewer := s.Times[len(s.Times)-1].After(r.newerFiles.Since)
	if project == "" || !isNewer {
		return
	}
	target := r.servers.target[s.Node]
	if target == "" { // it had no files when the snapshot was saved
		r.missing = append(r.missing, "the files that "+project+" has written on "+s.Node+" since the snapshot; "+
			"add a server of that name, and restore again")
		return
	}
	result, err := client.MoveData(ctx, target, api.DataRecover, api.DataMove{Bundle: spec.Bundle{Project: project}, From: s.Node,
		Copy: api.CopyChoice{Bucket: r.newerFiles.BucketAccess, NeedsEmpty: true}})
	if api.CodeOf(err) == api.CodeConflict { // an earlier restore has brought them, or the files of another server
		return
	}
	if err != nil {
		r.report("warning: the files of %s on %s are those of the night, as their hourly copy does not load: %v", project, s.Node, err)
		return
	}
	r.hasNewer[[2]string{s.Node, s.Project}] = true
	for _, name := range result.Paths {
		r.recordPathResult(SharedPath{Path: backup.Path{Project: s.Project, Name: name, State: backup.Restored}, Node: s.Node}, target, "")
	}
	for _, gap := range result.Missing {
		r.missing = append(r.missing, "the hourly copy lacks "+gap)
	}
	if len(result.Paths) > 0 {
		r.report("%s has its files as of %s UTC", project, result.Copy.UTC().Format(time.DateTime))
	}
}

// findProject returns the project that has a shared folder, or "".
func findProject(state *spec.Cluster, folder string) string {
	for app := range state.Apps.Pointers() {
		if !app.Bundle.IsZero() && foldername.Of(app.Bundle.Project) == folder {
			return app.Bundle.Project
		}
	}
	return ""
}

// SelectRecovered returns the part of the missing data that an hourly copy has brought back.
func SelectRecovered(lost spec.MissingData, result api.DataMoveResult) spec.MissingData {
	var paths []SharedPath
	for _, name := range result.Paths {
		paths = append(paths, SharedPath{Path: backup.Path{Project: foldername.Of(lost.Project), Name: name}})
	}
	return selectCovered(lost, paths)
}
