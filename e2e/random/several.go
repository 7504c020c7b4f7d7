package random

import (
	"path/filepath"
	"slices"
	"strings"

	"meshnode/e2e/lab"
)

// The rollouts of the apps in one file overlap. A step names such a group of apps with commas: "api,calls,db".

// groupSize is the number of apps in a group.
const groupSize = 5

// groups returns every run of neighbours among the serving apps that apply can change.
func groups(s *state) (out []string) {
	for all := having(s, func(f feature) bool { return !f.ships }); len(all) >= groupSize; all = all[1:] {
		out = append(out, strings.Join(all[:groupSize], ","))
	}
	return out
}

func members(group string) []string { return strings.Split(group, ",") }

// appliedTogether applies one file that has the next version of each app.
func appliedTogether(w *world, group string, by *lab.Node) error {
	after := w.now.clone()
	nextOfEach(after, group)
	var apps []map[string]any
	for _, name := range members(group) {
		apps = append(apps, featured(name).keys(w, after.apps[name]))
	}
	file := filepath.Join(w.dir, "several.json")
	if err := writeApps(file, apps...); err != nil {
		return err
	}
	return w.verb(by, "apply", file)
}

func nextOfEach(s *state, group string) {
	for _, name := range members(group) {
		next(s, name)
	}
}

func streamsOfAny(group string, lost loss) bool {
	return slices.ContainsFunc(members(group), func(app string) bool { return streamsOf(app, lost) })
}
