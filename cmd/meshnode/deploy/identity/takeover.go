package identity

import (
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// checkTakeover stops a folder that would replace the site of a project which it has never deployed. Clones of one starter share their
// repository, and often their package and app names. Early versions of meshnode stored no origins, so any folder may be theirs.
func (c Claim) checkTakeover(p api.Project) error {
	if c.IsOriginal || len(p.Source.Origins) == 0 || c.Source.Origins.Folders().Overlaps(p.Source.Origins) {
		return nil
	}
	lost, keepsAny := c.findLostHosts(p)
	e := c.gatherEvidence(p)
	isOtherPackagesApp := e.sharesApp && e.otherPackage && !e.sameAddress
	switch {
	case len(lost) > 0 && !keepsAny:
		return c.ambiguityError(p, "would lose "+strings.Join(lost, ", ")+", and was never deployed from this folder")
	case !keepsAny && e.sharesApp && e.otherAddresses:
		return c.ambiguityError(p, "has other addresses, and was never deployed from this folder")
	case isOtherPackagesApp && c.Name == "":
		return c.ambiguityError(p, "is the package "+p.Source.Package+", and was never deployed from this folder")
	}
	return nil
}

// findLostHosts looks at the project's apps that the deploy replaces.
func (c Claim) findLostHosts(p api.Project) (lost []string, keepsAny bool) {
	var claimed []string
	for _, app := range c.Apps {
		claimed = append(claimed, listHosts(app)...)
	}
	renamed := c.findRenamed(p)
	for _, old := range p.Apps {
		i := slices.IndexFunc(c.Apps, func(app api.Outline) bool {
			return spec.MatchesName(p.Name, old.Name, app.Name) || renamed[app.Name].Name == old.Name
		})
		if i < 0 {
			continue
		}
		isInherited := !c.Apps[i].HostsByFlag && (old.HostsByFlag || c.Source.File == spec.NoFile)
		for _, host := range listHosts(old) {
			if isInherited || slices.Contains(claimed, host) {
				keepsAny = true
			} else {
				lost = append(lost, host)
			}
		}
	}
	return lost, keepsAny
}

func listHosts(app api.Outline) (hosts []string) {
	for _, site := range app.Sites {
		hosts = append(hosts, site[:strings.IndexAny(site+"/", "/=")])
	}
	return hosts
}

// checkNames refuses a name that another folder's app has, unless an app file has chosen it.
func (c Claim) checkNames(id Decision, all api.Projects) error {
	if c.Name != "" {
		return nil
	}
	origin := c.Source.Origins.Latest()
	isReplacedByGuess := func(a api.Outline) bool {
		return slices.ContainsFunc(c.Guessed, func(name string) bool { return id.NameOf(name) == a.Name })
	}
	for _, a := range all.InPlace {
		if isReplacedByGuess(a) && !project.AreNested(a.From, c.Source.Origins.Folders().Latest()) {
			return project.NameTakenError(a.Name, a.From, origin)
		}
	}
	for _, p := range all.Projects {
		for _, a := range p.Apps {
			isTaken := id.IsNew && c.Source.File == spec.NoFile && a.Name == c.Source.MainApp
			replacesForeign := isReplacedByGuess(a) && a.From != "" && !slices.Contains(p.Source.Origins, origin)
			if isTaken || replacesForeign {
				return api.Errorf(api.CodeConflict,
					"to have both, give this one a -project of its own; to replace the other one: -project "+
						api.ShellQuote(c.trimStage(p.Name)), "there is an app %s already, from %s, and this one comes from %s", a.Name,
					p.Source.Origins.Latest(), origin)
			}
		}
	}
	return nil
}
