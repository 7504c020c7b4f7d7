package release

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// usualFile stands for meshnode.yaml and ecosystem.config.js, one of which may replace the other.
const usualFile = "app-file"

// nameFile returns the spec.Saved.ListedIn of this deploy's apps. Several folders may deploy into one project, each with a file of the same
// name.
func (d *draft) nameFile() string {
	origin := "@" + digest(cmp.Or(d.id.Source.Origins...))
	switch {
	case d.isFile:
		return cmp.Or(d.id.Source.File, usualFile) + origin
	case d.folder.Kind == kinds.Procfile:
		return kinds.Procfile + origin
	}
	return spec.NoFile
}

// findRemovedApps returns the running apps that this deploy's file has listed, and lists no more. A project may have further files.
func (d *draft) findRemovedApps(ctx context.Context) (api.Apps, error) {
	names := identity.ListOrphanedApps(d.id.Decision, d.id.cluster)
	if d.nameFile() == spec.NoFile || d.Only != "" || len(names) == 0 {
		return api.Apps{}, nil
	}
	orphans, err := d.Client.Apps(ctx, names)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(orphans)) {
		switch {
		case slices.Contains(spec.NamesOf(d.folder.Apps), name), orphans[name].IsDatabase():
			delete(orphans, name)
		case !d.hasListed(orphans[name]) || d.CanaryServers+d.CanaryPercent > 0: // a canary leaves the previous release whole
			d.Logf("warning: %s is not in the file, and keeps its previous files; to end it: meshnode stop %s", name, api.ShellQuote(name))
			delete(orphans, name)
		}
	}
	return orphans, nil
}

// hasListed reports whether this deploy's file has listed an app. An app without that record must have come with the last deploy.
func (d *draft) hasListed(app spec.App) bool {
	if file := app.ListedIn; file != "" {
		return file == d.nameFile()
	}
	record, _ := d.id.cluster.Find(d.id.Project)
	cameTogether := func(old spec.App) bool { return !old.Bundle.IsZero() && old.Bundle.Name == app.Bundle.Name }
	return record.Source.File == d.id.Source.File && slices.ContainsFunc(slices.Collect(maps.Values(d.folder.Current)), cameTogether)
}
