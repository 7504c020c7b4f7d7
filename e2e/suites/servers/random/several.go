package random

import (
	"path/filepath"
	"slices"
	"strings"

	"meshnode/e2e/lab"
)

// The rollouts of the apps in one file overlap. A step names such a group of apps with commas: "api,calls,db".

const groupSize = 5

// appGroups returns every run of groupSize consecutive apps among the serving apps that apply can change.
func appGroups(s *state) (out []string) {
	for all := filterServing(s, func(f feature) bool { return !f.deployed }); len(all) >= groupSize; all = all[1:] {
		out = append(out, strings.Join(all[:groupSize], ","))
	}
	return out
}

func groupMembers(group string) []string { return strings.Split(group, ",") }

// applyGroup applies one file that has the next version of each app.
func applyGroup(w *world, group string, via *lab.Node) error {
	after := w.want.clone()
	bumpVersions(after, group)
	var apps []map[string]any
	for _, name := range groupMembers(group) {
		apps = append(apps, featureOf(name).appEntry(w, after.apps[name]))
	}
	file := filepath.Join(w.dir, "several.json")
	if err := writeApps(file, apps...); err != nil {
		return err
	}
	return w.runCLI(via, "apply", file)
}

func bumpVersions(s *state, group string) {
	for _, name := range groupMembers(group) {
		bumpVersion(s, name)
	}
}

func streamsOfGroup(group string, lost loss) bool {
	return slices.ContainsFunc(groupMembers(group), func(app string) bool { return streamsOfApp(app, lost) })
}
