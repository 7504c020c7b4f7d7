package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/restore"
	"meshnode/cmd/meshnode/servers"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// This file has what "meshnode data" does with the hourly copies.

func (m *dataMover) listCopies(ctx context.Context) (api.FileCopies, error) {
	return api.Ask(ctx, m.client, api.OpFileCopies, api.FileCopiesQuery{Project: m.bundle.Project})
}

// formatCopies returns nothing for a viewer, who may not list them.
func (m *dataMover) formatCopies(ctx context.Context) string {
	all, err := m.listCopies(ctx)
	if api.CodeOf(err) == api.CodeForbidden {
		return ""
	}
	if err != nil {
		return fmt.Sprintf("\nthe hourly copies are not known: %v\n", err)
	}
	text := "\nthere is no hourly copy; it needs a second server or a bucket, and comes within a minute\n"
	if len(all.Series) > 0 {
		table := layout.NewTable("COPY OF", "KEPT ON", "COPIES", "FIRST", "LAST")
		for _, s := range all.Series {
			table.Row(s.Node, strings.TrimPrefix(s.Place, "the "), fmt.Sprint(len(s.Times)), formatMoment(s.Times[0].Local()),
				formatMoment(s.Times[len(s.Times)-1].Local()))
		}
		text = "\n" + table.String()
	}
	if all.Unread != "" {
		text += "there may be more: " + all.Unread + "\n"
	}
	return text
}

// recoverCopy adds a copy of one server's files to those of a server, and says what that has done.
func (m *dataMover) recoverCopy(ctx context.Context, from, to string, choice api.CopyChoice) (api.DataMoveResult, error) {
	result, err := m.client.MoveData(ctx, to, api.DataRecover, api.DataMove{Bundle: spec.Bundle{Project: m.bundle.Project}, From: from,
		Copy: choice})
	if err != nil {
		return result, err
	}
	m.c.say("restored %s (%s) on %s, from the copy of %s", layout.Plural(result.Files, "file"), layout.HumanBytes(uint64(result.Bytes)), to,
		describeMoment(result.Copy.Local()))
	for _, gap := range result.Missing {
		m.c.say("warning: that copy lacks %s", gap)
	}
	if result.ConflictCount > 0 {
		m.c.say("%s has other versions of some files, which stay; those of the copy are put aside there:", to)
	}
	for _, conflict := range result.Conflicts {
		m.c.say("  %s", conflict.KeptAt)
	}
	if result.ConflictCount > len(result.Conflicts) {
		m.c.say("  and %d more in %s", result.ConflictCount-len(result.Conflicts), result.Folder)
	}
	return result, nil
}

func (m *dataMover) recoverFromCopy(ctx context.Context, lost spec.MissingData, to string) (spec.MissingData, error) {
	result, err := m.recoverCopy(ctx, lost.Node, to, api.CopyChoice{At: m.at.Time})
	if len(result.Missing) > 0 {
		m.c.say("to add what an earlier copy has: meshnode data restore %s -at %s", api.ShellQuote(m.app.Name),
			result.Copy.Add(-time.Second).UTC().Format(time.RFC3339))
		return spec.MissingData{}, err
	}
	return restore.SelectRecovered(lost, result), err
}

// listSources returns the servers that had files at a moment. One that has left the cluster counts only until another has taken over.
func listSources(all api.FileCopies, at time.Time, members []string) (nodes []string) {
	last, newest := make(map[string]time.Time), time.Time{}
	for _, s := range all.Series {
		for _, t := range s.Times {
			if !t.After(at) && t.After(last[s.Node]) {
				last[s.Node] = t
			}
		}
		if slices.Contains(members, s.Node) && last[s.Node].After(newest) {
			newest = last[s.Node]
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(last)), func(node string) bool {
		return !slices.Contains(members, node) && newest.Sub(last[node]) > time.Minute
	})
}

// chooseTarget returns the server that has what a server had: itself, or the one that the data has moved to.
func (m *dataMover) chooseTarget(from string) string {
	usable, byServer := listDataServers(m.status), m.projects.Data[m.bundle.Project]
	candidates := slices.Concat([]string{from}, slices.Sorted(maps.Keys(byServer)))
	candidates = slices.DeleteFunc(candidates, func(node string) bool { return len(byServer[node]) == 0 })
	candidates = slices.Concat(candidates, slices.Sorted(maps.Keys(m.app.Placed)), []string{from}, usable)
	isMember := func(node string) bool { return servers.FindMember(m.status, node).Node != "" }
	return cmp.Or(m.to, cmp.Or(slices.DeleteFunc(candidates, func(node string) bool { return !isMember(node) })...))
}

// cleanDataPath also takes the path of a URL, that on the server, and one in the home of the project's user.
func cleanDataPath(typed, project string) string {
	_, inShared, isOnServer := strings.Cut(typed, "/shared/"+foldername.Of(project)+"/")
	if isOnServer && path.IsAbs(typed) {
		typed = inShared
	}
	inHome, isInHome := strings.CutPrefix(typed, "~/")
	if isInHome {
		typed = spec.FoundInHome + "/" + inHome
	}
	return strings.TrimPrefix(path.Clean("/"+typed), "/")
}

// restoreDeleted brings back the files that were there at m.at. wanted may be empty.
func (m *dataMover) restoreDeleted(ctx context.Context, wanted string) error {
	wanted = cleanDataPath(wanted, m.bundle.Project)
	m.c.say("the moment is %s", describeMoment(m.at.Time))
	all, err := m.listCopies(ctx)
	if err != nil {
		return err
	}
	if all.Unread != "" {
		m.c.say("warning: there may be better copies, but %s", all.Unread)
	}
	hasMatch := false
	for _, from := range listSources(all, m.at.Time, listDataServers(m.status)) {
		_, err = m.recoverCopy(ctx, from, m.chooseTarget(from), api.CopyChoice{At: m.at.Time, Path: wanted, AllowsPartial: true})
		if err != nil && api.CodeOf(err) != api.CodeNotFound {
			return err
		}
		hasMatch = hasMatch || err == nil
	}
	if hasMatch {
		return nil
	}
	remedy := "see the copies: meshnode data list " + api.ShellQuote(m.app.Name)
	if err == nil {
		return api.Errorf(api.CodeNotFound, remedy, "%s has no copy from before that moment", m.app.Name)
	}
	return api.Errorf(api.CodeNotFound, "name a path as the app sees it, like uploads/photo.jpg, and a time after a full hour at which "+
		"it existed; "+remedy, "the last copy before that moment has no %s", wanted)
}
