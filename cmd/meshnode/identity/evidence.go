package identity

import (
	"slices"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// verdict says whether a folder is a project of the cluster.
type verdict int

const (
	isOther verdict = iota
	inDoubt
	isSame
)

// evidence is what a folder and a project have in common, and what tells them apart. A fact that one side lacks counts for neither.
type evidence struct {
	sameRepository, otherRepository bool
	sameFolder                      bool
	samePackage, otherPackage       bool
	oneHasPackage                   bool
	sameName                        bool // of the repository or folder, as in a fork or a fresh clone
	sameAddress, otherAddresses     bool
	sharesApp                       bool // one that says something: many projects have a step called migrate
}

func (e evidence) isAlike() bool { return e.samePackage || e.sameName }

func (c Claim) weigh(p api.Project) (e evidence) {
	mine, theirs := c.Source.Origins, p.Source.Origins
	e.sameRepository, e.sameFolder = mine.Repositories().Shares(theirs), mine.Folders().Shares(theirs)
	e.otherRepository = !e.sameRepository && len(mine.Repositories()) > 0 && len(theirs.Repositories()) > 0
	e.sameName = mine.SharesName(theirs) && !mine.IsOtherRepository(theirs)
	if c.Source.Package != "" && p.Source.Package != "" {
		e.samePackage, e.otherPackage = c.Source.Package == p.Source.Package, c.Source.Package != p.Source.Package
	}
	// The addresses of the apps that -only leaves out are not known.
	compared := slices.DeleteFunc(slices.Clone(p.Apps), func(a api.Outline) bool {
		return c.lists(p, a) && !slices.ContainsFunc(c.Apps, func(own api.Outline) bool { return spec.AnswersTo(p.Name, a.Name, own.Name) })
	})
	e.sameAddress, e.otherAddresses = compareAddresses(c.Apps, compared)
	// CI systems check every project out into the same folder, so that counts only between folders of the same kind.
	e.oneHasPackage = p.Recorded && (c.Source.Package == "") != (p.Source.Package == "")
	if !e.sameAddress && (e.oneHasPackage || (len(mine.Repositories()) > 0) != (len(theirs.Repositories()) > 0)) {
		e.sameFolder, e.sameName = false, mine.Repositories().SharesName(theirs) || mine.SharesName(theirs.Repositories())
	}
	isMain := func(a api.Outline) bool { return a.Kind == "" }
	onlyHelpers := !slices.ContainsFunc(p.Apps, isMain) || len(c.AllNames) == len(c.Apps) && !slices.ContainsFunc(c.Apps, isMain)
	e.sharesApp = slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return c.lists(p, a) && (isMain(a) || onlyHelpers) })
	return e
}

// lists reports whether the folder has an app of a project.
func (c Claim) lists(p api.Project, a api.Outline) bool {
	return slices.Contains(c.AllNames, a.Name) || slices.Contains(c.AllNames, spec.ShortName(p.Name, a.Name))
}

// ShareAddress reports whether two apps have a site or a port in common.
func ShareAddress(a, b api.Outline) bool {
	same, _ := compareAddresses([]api.Outline{a}, []api.Outline{b})
	return same
}

// compareAddresses reports whether two groups of apps have a site or port in common, or have only different ones of the same kind.
func compareAddresses(mine, theirs []api.Outline) (same, other bool) {
	var a, b api.Outline
	for _, app := range mine {
		a.Sites, a.Ports, a.HostsByFlag = append(a.Sites, app.Sites...), append(a.Ports, app.Ports...), a.HostsByFlag || app.HostsByFlag
	}
	for _, app := range theirs {
		b.Sites, b.Ports, b.HostsByFlag = append(b.Sites, app.Sites...), append(b.Ports, app.Ports...), b.HostsByFlag || app.HostsByFlag
	}
	overlap := func(x, y []string) bool {
		return slices.ContainsFunc(x, func(s string) bool { return slices.Contains(y, s) })
	}
	switch {
	case len(a.Sites) > 0 && len(b.Sites) > 0:
		same = overlap(a.Sites, b.Sites)
		return same, !same && (a.HostsByFlag || !b.HostsByFlag)
	case len(a.Ports) > 0 && len(b.Ports) > 0:
		same = overlap(a.Ports, b.Ports)
		return same, !same && len(a.Sites)+len(b.Sites) == 0
	}
	return false, false
}

// judge decides whether the folder is a project. DESIGN.md has the rules as a table.
func (c Claim) judge(p api.Project) verdict {
	e := c.weigh(p)
	sameCode := e.sameRepository || e.sameFolder && !e.otherRepository && (!e.otherPackage || e.sharesApp && !e.otherAddresses)
	switch {
	// -name may name a copy
	case c.Source.Stage != p.Source.Stage && !(c.Source.File == spec.NoFile && c.Source.Stage == "" && e.sharesApp):
		return isOther
	case len(p.Apps) == 0:
		return c.judgeDeleted(p, e, sameCode)
	case sameCode && e.sharesApp && e.otherAddresses && c.mayBeNeighbor(p, e):
		return inDoubt
	case sameCode && e.sharesApp:
		return isSame
	case !sameCode && c.mayHaveMoved(p, e):
		return inDoubt
	case sameCode:
		return c.judgeRenamed(p)
	case e.otherRepository || e.otherPackage:
		return judgeOtherCode(e)
	case e.sharesApp && e.otherAddresses:
		return doubtIf(e.isAlike())
	case e.sharesApp && (e.isAlike() || e.sameAddress || c.hasMainAppIn(p) && !e.oneHasPackage):
		return isSame
	case e.sharesApp:
		return inDoubt
	case e.samePackage && !e.otherAddresses, e.sameName && e.sameAddress:
		return c.judgeRenamed(p)
	}
	return isOther
}

// mayBeNeighbor is for other hosts from the same place. That may be a second app file, or another project in the same folder of a CI
// system.
func (c Claim) mayBeNeighbor(p api.Project, e evidence) bool {
	if c.Source.File == spec.NoFile || p.Source.File == spec.NoFile {
		return false
	}
	namesOther := c.Source.Package != "" && !p.Source.Origins.SharesName(spec.Origins{c.Source.Package})
	byFlag := func(a api.Outline) bool { return a.HostsByFlag }
	overridesFile := slices.ContainsFunc(c.Apps, byFlag) && !slices.ContainsFunc(p.Apps, byFlag) // so the file may still have the same
	return p.Recorded && c.Source.File != p.Source.File ||
		!e.sameRepository && !e.samePackage && (namesOther || !overridesFile && slices.ContainsFunc(p.Apps, hasState))
}

// mayHaveMoved is for a project without a record that has exactly the folder's apps, while its repository or its hosts differ, not both.
func (c Claim) mayHaveMoved(p api.Project, e evidence) bool {
	return !p.Recorded && e.otherRepository != e.otherAddresses && !e.sameAddress && len(p.Apps) == len(c.AllNames) &&
		!slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return !c.lists(p, a) }) &&
		(e.sameFolder || slices.ContainsFunc(p.Apps, hasState))
}

func hasState(a api.Outline) bool { return a.HasState }

func doubtIf(doubt bool) verdict {
	if doubt {
		return inDoubt
	}
	return isOther
}

// judgeOtherCode is for a folder of another repository or package, which may be a fork, a renamed one, or a copy of the same template.
func judgeOtherCode(e evidence) verdict {
	if e.sharesApp && e.sameAddress && !e.otherPackage && (e.sameName || e.sameFolder && e.samePackage) {
		return isSame
	}
	return doubtIf(e.sameAddress && (e.sharesApp || e.isAlike()) || e.sharesApp && !e.otherAddresses && e.isAlike() && !e.otherPackage)
}

// judgeRenamed is for the same code with other names of apps: they were renamed, or this is a second instance.
func (c Claim) judgeRenamed(p api.Project) verdict {
	sameProgram := false // as one app file has for each of several customers
	for _, former := range c.findRenamed(p) {
		sameAddress, _ := compareAddresses(c.Apps, []api.Outline{former})
		if former.Kind == "" || !slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return a.Kind == "" }) {
			if sameProgram = true; sameAddress && (!p.Recorded || p.Source.File == spec.NoFile || c.Source.File == p.Source.File) {
				return isSame
			}
		}
	}
	return doubtIf(sameProgram || c.Source.File != spec.NoFile && p.Recorded && c.Source.File == p.Source.File &&
		slices.ContainsFunc(p.Apps, hasState) && slices.ContainsFunc(c.Apps, hasState))
}

// judgeDeleted is for a project of which only shared files are left.
func (c Claim) judgeDeleted(p api.Project, e evidence, sameCode bool) verdict {
	sharesName := slices.Contains(c.AllNames, p.Name) || slices.Contains(c.AllNames, spec.ShortName(p.Name, p.Source.MainApp))
	switch noFile := c.Source.File == spec.NoFile; {
	case sameCode && sharesName:
		return isSame
	case sameCode, !sharesName && e.isAlike() && !e.otherRepository && !e.otherPackage:
		return doubtIf(!noFile && c.Source.File == p.Source.File &&
			slices.ContainsFunc(c.Apps, func(a api.Outline) bool { return a.HasState }))
	case !sharesName || e.otherPackage || e.otherRepository && !e.sameName:
		return isOther
	case !e.otherRepository && (e.isAlike() || noFile):
		return isSame
	}
	return inDoubt
}

func (c Claim) hasMainAppIn(p api.Project) bool {
	return slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return spec.AnswersTo(p.Name, a.Name, c.Source.MainApp) })
}

// findRenamed pairs each new app with the one that it replaces: that one is not in the file any more, and has its address or its program.
func (c Claim) findRenamed(p api.Project) map[string]api.Outline {
	if c.Source.File == spec.NoFile { // -name makes a second app
		return nil
	}
	replaces := func(app, old api.Outline) bool {
		same := ShareAddress(app, old)
		wasNotInFile := old.HostsByFlag || slices.Equal(old.Ports, []string{":" + project.DefaultPort})
		hasAddress := len(app.Sites)+len(app.Ports) > 0 || len(old.Sites)+len(old.Ports) > 0 && !wasNotInFile
		isNew := !slices.ContainsFunc(p.Apps, func(a api.Outline) bool { // a rename that was taken back has left its app stopped
			return spec.AnswersTo(p.Name, a.Name, app.Name) && (!a.Stopped || old.Stopped)
		})
		return isNew && !c.lists(p, old) && app.Kind == old.Kind &&
			(same || !hasAddress && app.Program == old.Program && (!p.Recorded || c.Source.File == p.Source.File))
	}
	pairs := make(map[string]api.Outline)
	for _, app := range c.Apps {
		former := slices.DeleteFunc(slices.Clone(p.Apps), func(old api.Outline) bool { return !replaces(app, old) })
		if running := slices.DeleteFunc(slices.Clone(former), func(old api.Outline) bool { return old.Stopped }); len(running) > 0 {
			former = running // the others are of earlier renames
		}
		if len(former) == 1 && !slices.ContainsFunc(c.Apps, func(o api.Outline) bool {
			return o.Name != app.Name && replaces(o, former[0])
		}) {
			pairs[app.Name] = former[0]
		}
	}
	return pairs
}
