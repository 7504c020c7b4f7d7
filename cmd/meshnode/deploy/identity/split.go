package identity

import (
	"cmp"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Split is a plan to separate a project into which an older version deployed two different folders.
type Split struct {
	Stays, Leaves Part     // the apps that remain in the project, and the apps that form the new one
	Steps         []string // run-once apps; deleted because they may hold either side's files and secrets
}

// Part is one side of a Split.
type Part struct {
	Project string
	Source  spec.Source
	Apps    []string
}

// PlanSplit plans moving apps out of p, by default all apps from one other repository or folder. name optionally names the new project.
func PlanSplit(p api.Project, apps []string, name string, all api.Projects) (s Split, err error) {
	nonSteps := slices.DeleteFunc(slices.Clone(p.Apps), func(a api.Outline) bool { return a.Kind == api.KindStep })
	sameOrigin := func(a, b api.Outline) bool { return spec.Origins{a.From}.SharesName(spec.Origins{b.From}) }
	mainIdx := max(slices.IndexFunc(nonSteps, func(a api.Outline) bool { return a.Name == cmp.Or(p.Source.MainApp, p.Name) }), 0)
	otherIdx := slices.IndexFunc(nonSteps, func(a api.Outline) bool { return !sameOrigin(a, nonSteps[mainIdx]) })
	for _, a := range p.Apps {
		part := &s.Stays
		switch {
		case a.Kind == api.KindStep:
			s.Steps = append(s.Steps, a.Name)
			continue
		case slices.Contains(apps, a.Name), len(apps) == 0 && otherIdx >= 0 && sameOrigin(a, nonSteps[otherIdx]):
			part = &s.Leaves
		}
		part.Apps, part.Source.Origins = append(part.Apps, a.Name), part.Source.Origins.With(a.From)
		if part.Source.Stage = p.Source.Stage; a.Kind == "" && (part.Source.MainApp == "" || a.Name == p.Name) {
			part.Source.MainApp = a.Name
		}
	}
	if len(s.Stays.Apps) == 0 || len(s.Leaves.Apps) == 0 {
		return s, api.Errorf(api.CodeInvalid, "name the apps to split off, but not all of them",
			"nothing tells the apps of %s apart: they come from %s", p.Name, p.Source.Origins.Latest())
	}
	s.Leaves.Source.MainApp = cmp.Or(s.Leaves.Source.MainApp, s.Leaves.Apps[0])
	claim := Claim{Source: s.Leaves.Source}
	all.Folders, all.Projects = nil, slices.Clone(all.Projects)
	for i, proj := range all.Projects { // the new project may be named after a departing app
		all.Projects[i].Apps = slices.DeleteFunc(slices.Clone(proj.Apps), func(a api.Outline) bool {
			return slices.Contains(s.Leaves.Apps, a.Name)
		})
	}
	if s.Stays.Project, s.Leaves.Project = p.Name, name; name == "" {
		s.Leaves.Project, err = claim.chooseName(all)
	} else if !claim.isNameFree(name, all) {
		err = api.Errorf(api.CodeConflict, "give another name with -project", "the name %s is taken", name)
	}
	return s, err
}
