package identity

import (
	"slices"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// verdict is the result of comparing a local folder (a Claim) with a project in the cluster. If the project is not Recorded, its Source is
// only derived from its releases. An app with an empty Kind is long-running, not a helper such as a migration or a scheduled job.
type verdict int

const (
	otherProject verdict = iota
	ambiguous
	sameProject
)

// evidence lists how a folder and a project agree and differ. If either side lacks a fact, both sameX and otherX are false.
type evidence struct {
	sameRepository, otherRepository bool
	sameFolder                      bool
	samePackage, otherPackage       bool
	oneHasPackage                   bool // only one side has a package.json name
	sameName                        bool // repository or folder name, as in a fork or fresh clone
	sameAddress, otherAddresses     bool // the apps' sites or ports overlap, or are disjoint
	sharesApp                       bool // an app name matches; helpers like "migrate" count only if a side has no other apps
}

func (e evidence) isAlike() bool { return e.samePackage || e.sameName }

func (c Claim) gatherEvidence(p api.Project) (e evidence) {
	local, remote := c.Source.Origins, p.Source.Origins
	e.sameRepository = local.Repositories().Overlaps(remote)
	e.sameFolder = local.Folders().Overlaps(remote)
	e.otherRepository = !e.sameRepository && len(local.Repositories()) > 0 && len(remote.Repositories()) > 0
	e.sameName = local.SharesName(remote) && !local.IsOtherRepository(remote)
	if c.Source.Package != "" && p.Source.Package != "" {
		e.samePackage = c.Source.Package == p.Source.Package
		e.otherPackage = !e.samePackage
	}
	// Skip apps excluded by -only, whose local addresses are unknown.
	compared := slices.DeleteFunc(slices.Clone(p.Apps), func(a api.Outline) bool {
		return c.hasApp(p, a) && !slices.ContainsFunc(c.Apps, func(b api.Outline) bool { return spec.MatchesName(p.Name, a.Name, b.Name) })
	})
	e.sameAddress, e.otherAddresses = compareAddresses(c.Apps, compared)
	// CI checks all projects out to one path, so distrust the path if only one side has a package name or a repository.
	e.oneHasPackage = p.Recorded && (c.Source.Package == "") != (p.Source.Package == "")
	if !e.sameAddress && (e.oneHasPackage || (len(local.Repositories()) > 0) != (len(remote.Repositories()) > 0)) {
		e.sameFolder = false
		e.sameName = local.Repositories().SharesName(remote) || local.SharesName(remote.Repositories())
	}
	isMain := func(a api.Outline) bool { return a.Kind == "" }
	deploysOnlyHelpers := len(c.AllNames) == len(c.Apps) && !slices.ContainsFunc(c.Apps, isMain)
	onlyHelpers := !slices.ContainsFunc(p.Apps, isMain) || deploysOnlyHelpers
	e.sharesApp = slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return c.hasApp(p, a) && (isMain(a) || onlyHelpers) })
	return e
}

func (c Claim) hasApp(p api.Project, a api.Outline) bool {
	return slices.Contains(c.AllNames, a.Name) || slices.Contains(c.AllNames, spec.ShortName(p.Name, a.Name))
}

// compareAddresses reports whether two sets of apps share a site or port (same), or have comparable but disjoint ones (other).
func compareAddresses(local, remote []api.Outline) (same, other bool) {
	var a, b api.Outline
	for _, app := range local {
		a.Sites, a.Ports, a.HostsByFlag = append(a.Sites, app.Sites...), append(a.Ports, app.Ports...), a.HostsByFlag || app.HostsByFlag
	}
	for _, app := range remote {
		b.Sites, b.Ports, b.HostsByFlag = append(b.Sites, app.Sites...), append(b.Ports, app.Ports...), b.HostsByFlag || app.HostsByFlag
	}
	same = a.SharesAddress(b)
	switch {
	case len(a.Sites) > 0 && len(b.Sites) > 0:
		return same, !same && (a.HostsByFlag || !b.HostsByFlag)
	case len(a.Ports) > 0 && len(b.Ports) > 0:
		return same, !same && len(a.Sites)+len(b.Sites) == 0
	}
	return false, false
}

// matchProject decides whether the folder is project p. DESIGN.md has the rules as a table.
func (c Claim) matchProject(p api.Project) verdict {
	e := c.gatherEvidence(p)
	packageFits := !e.otherPackage || (e.sharesApp && !e.otherAddresses)
	folderFits := e.sameFolder && !e.otherRepository && packageFits
	sameCode := e.sameRepository || folderFits
	sameCodeAndApp := sameCode && e.sharesApp
	mayNameStageApp := c.Source.File == spec.NoFile && c.Source.Stage == "" && e.sharesApp
	switch {
	// A stage (a copy of a project) is a separate project. Without an app file, though, -name may refer to a stage's app.
	case c.Source.Stage != p.Source.Stage && !mayNameStageApp:
		return otherProject
	case len(p.Apps) == 0:
		return c.matchDeletedProject(p, e, sameCode)
	case sameCodeAndApp && e.otherAddresses && c.mayBeColocated(p, e):
		return ambiguous
	case sameCodeAndApp:
		return sameProject
	case !sameCode && c.mayHaveMoved(p, e):
		return ambiguous
	case sameCode:
		return c.matchRenamed(p)
	case e.otherRepository || e.otherPackage:
		return matchOtherCode(e)
	case e.sharesApp && e.otherAddresses:
		return ambiguousIf(e.isAlike())
	case e.sharesApp && (e.isAlike() || e.sameAddress):
		return sameProject
	case e.sharesApp && c.hasMainAppIn(p) && !e.oneHasPackage:
		return sameProject
	case e.sharesApp:
		return ambiguous
	case e.samePackage && !e.otherAddresses, e.sameName && e.sameAddress:
		return c.matchRenamed(p)
	}
	return otherProject
}

// mayBeColocated reports whether the folder may be a different project at p's location: a second app file, or a reused CI path.
func (c Claim) mayBeColocated(p api.Project, e evidence) bool {
	if c.Source.File == spec.NoFile || p.Source.File == spec.NoFile {
		return false
	}
	if p.Recorded && c.Source.File != p.Source.File {
		return true
	}
	if e.sameRepository || e.samePackage {
		return false
	}
	packageDiffers := c.Source.Package != "" && !p.Source.Origins.SharesName(spec.Origins{c.Source.Package})
	byFlag := func(a api.Outline) bool { return a.HostsByFlag }
	overridesFile := slices.ContainsFunc(c.Apps, byFlag) && !slices.ContainsFunc(p.Apps, byFlag) // the file's hosts may still match
	return packageDiffers || (!overridesFile && slices.ContainsFunc(p.Apps, hasDataOrSecrets))
}

// mayHaveMoved reports whether p has no recorded source, has exactly the folder's apps, and differs in repository or hosts, not both.
func (c Claim) mayHaveMoved(p api.Project, e evidence) bool {
	if p.Recorded || e.otherRepository == e.otherAddresses || e.sameAddress {
		return false
	}
	sameApps := len(p.Apps) == len(c.AllNames) && !slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return !c.hasApp(p, a) })
	return sameApps && (e.sameFolder || slices.ContainsFunc(p.Apps, hasDataOrSecrets))
}

func hasDataOrSecrets(a api.Outline) bool { return a.HasState }

func ambiguousIf(cond bool) verdict {
	if cond {
		return ambiguous
	}
	return otherProject
}

// matchOtherCode handles a different repository or package, which may be a fork, a rename, or a copy of the same template.
func matchOtherCode(e evidence) verdict {
	appFits := e.sharesApp && !e.otherPackage
	originFits := e.sameName || (e.sameFolder && e.samePackage)
	if appFits && e.sameAddress && originFits {
		return sameProject
	}
	if e.sameAddress && (e.sharesApp || e.isAlike()) {
		return ambiguous
	}
	return ambiguousIf(appFits && !e.otherAddresses && e.isAlike())
}

// matchRenamed handles the same code with different app names: either the apps were renamed, or this is a second instance.
func (c Claim) matchRenamed(p api.Project) verdict {
	sameFile := c.Source.File == p.Source.File
	fileFits := !p.Recorded || p.Source.File == spec.NoFile || sameFile
	sameProgram := false // not proof by itself: several projects may run one program, such as one per customer
	for _, previous := range c.findRenamed(p) {
		sameAddress, _ := compareAddresses(c.Apps, []api.Outline{previous})
		if previous.Kind == "" || !slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Kind == "" }) {
			sameProgram = true
			if sameAddress && fileFits {
				return sameProject
			}
		}
	}
	if sameProgram {
		return ambiguous
	}
	sameRecordedFile := c.Source.File != spec.NoFile && p.Recorded && sameFile
	needsData := len(p.Databases) > 0 || slices.ContainsFunc(c.Apps, hasDataOrSecrets)
	return ambiguousIf(sameRecordedFile && slices.ContainsFunc(p.Apps, hasDataOrSecrets) && needsData)
}

// awaitsFirstDeploy reports whether "db create" has made the project.
func awaitsFirstDeploy(p api.Project) bool {
	return len(p.Apps) == 0 && len(p.Databases) > 0 && p.Source.MainApp == ""
}

func (c Claim) matchDeletedProject(p api.Project, e evidence, sameCode bool) verdict {
	sharesName := slices.Contains(c.AllNames, p.Name) || slices.Contains(c.AllNames, spec.ShortName(p.Name, p.Source.MainApp))
	noFile := c.Source.File == spec.NoFile
	sameFile := c.Source.File == p.Source.File
	awaitsThisFile := awaitsFirstDeploy(p) && (sameFile || p.Source.File == spec.NoFile)
	mayBeSameCode := e.isAlike() && !e.otherRepository && !e.otherPackage
	switch {
	case sameCode && (sharesName || awaitsThisFile):
		return sameProject
	case sameCode, !sharesName && mayBeSameCode:
		mayOwnState := !noFile && sameFile && slices.ContainsFunc(c.Apps, func(a api.Outline) bool { return a.HasState })
		return ambiguousIf(len(p.Databases) > 0 || mayOwnState)
	case !sharesName, e.otherPackage, e.otherRepository && !e.sameName:
		return otherProject
	case !e.otherRepository && (e.isAlike() || noFile):
		return sameProject
	}
	return ambiguous
}

func (c Claim) hasMainAppIn(p api.Project) bool {
	return slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return spec.MatchesName(p.Name, a.Name, c.Source.MainApp) })
}

// findRenamed maps each new app's name to the app it replaces, which is gone from the app file and has the same address or program.
func (c Claim) findRenamed(p api.Project) map[string]api.Outline {
	if c.Source.File == spec.NoFile { // a different -name creates a second app
		return nil
	}
	replaces := func(app, old api.Outline) bool {
		isNew := !slices.ContainsFunc(p.Apps, func(a api.Outline) bool { // a rolled-back rename leaves its app stopped
			return spec.MatchesName(p.Name, a.Name, app.Name) && (!a.Stopped || old.Stopped)
		})
		if !isNew || c.hasApp(p, old) || app.Kind != old.Kind {
			return false
		}
		if app.SharesAddress(old) {
			return true
		}
		implicitAddr := old.HostsByFlag || slices.Equal(old.Ports, []string{":" + project.DefaultPort})
		hadAddress := len(old.Sites)+len(old.Ports) > 0 && !implicitAddr
		hasAddress := len(app.Sites)+len(app.Ports) > 0
		if hasAddress || hadAddress {
			return false
		}
		return app.Program == old.Program && (!p.Recorded || c.Source.File == p.Source.File)
	}
	pairs := make(map[string]api.Outline)
	for _, app := range c.Apps {
		previous := slices.DeleteFunc(slices.Clone(p.Apps), func(old api.Outline) bool { return !replaces(app, old) })
		if running := slices.DeleteFunc(slices.Clone(previous), func(old api.Outline) bool { return old.Stopped }); len(running) > 0 {
			previous = running // stopped apps are left over from earlier renames
		}
		if len(previous) == 1 && !slices.ContainsFunc(c.Apps, func(o api.Outline) bool {
			return o.Name != app.Name && replaces(o, previous[0])
		}) {
			pairs[app.Name] = previous[0]
		}
	}
	return pairs
}
