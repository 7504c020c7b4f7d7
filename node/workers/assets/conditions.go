package assets

import (
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// listGuards returns the config keys of r's guards (access restrictions). Deny lists do not count: they change often and hide nothing.
func listGuards(r spec.Rules) (keys []string) {
	if len(r.Allow) > 0 && !slices.Contains(r.Allow, spec.AllClients) {
		keys = append(keys, "allow")
	}
	if slices.Contains(r.Deny, spec.AllClients) {
		keys = append(keys, "deny")
	}
	if len(r.Users) > 0 {
		keys = append(keys, "basic_auth")
	}
	return keys
}

// listConditions returns a site's guards and public folders. Old assets stop being served if a later release removes any of these.
func listConditions(app spec.App) []string {
	all := listGuards(app.Web.Rules)
	for location, l := range app.Web.Locations {
		for _, key := range listGuards(l.Rules) {
			all = append(all, key+" "+location)
		}
	}
	if app.NeedsPassword() {
		all = append(all, "password")
	}
	if app.Web.ClientCA != "" {
		all = append(all, "client_ca")
	}
	layout := layoutOf(app)
	if layout.Root != "" {
		all = append(all, "root "+layout.Root)
	}
	for prefix, dir := range layout.Folders {
		all = append(all, "assets "+prefix+" "+dir)
	}
	slices.Sort(all)
	return all
}

// listLiftedGuards returns the guards that a site's locations turn off, each as "key location".
func listLiftedGuards(w spec.Web) []string {
	all := []string{}
	for location, l := range w.Locations {
		own := listGuards(l.Rules)
		if slices.Contains(own, "deny") {
			continue
		}
		for _, key := range setDifference([]string{"allow", "deny", "basic_auth"}, own) {
			if liftsGuard(l, key) {
				all = append(all, key+" "+location)
			}
		}
	}
	slices.Sort(all)
	return all
}

// liftsGuard reports whether a location may remove a guard that it inherits. An allow of its own replaces the address rules.
func liftsGuard(l spec.Location, key string) bool {
	return slices.Contains(l.Off, key) || (key != "basic_auth" && len(l.Allow) > 0)
}

// isPath reports whether a location matches by path rather than by file name.
func isPath(location string) bool { return strings.Contains(location, "/") }

// coversPath reports whether the path location outer matches the requests of inner.
func coversPath(outer, inner string) bool {
	inner = strings.TrimSuffix(strings.TrimPrefix(inner, "="), "*")
	if prefix, ok := strings.CutSuffix(outer, "*"); ok {
		return strings.HasPrefix(inner, prefix)
	}
	return spec.Within(inner, strings.TrimSuffix(outer, "/"))
}

// listLostConditions returns the guards and folders of prev that later lacks, site-wide or in a location.
func listLostConditions(prev, later api.AssetRelease) []string {
	lost := setDifference(prev.Conditions, later.Conditions)
	for _, lifted := range setDifference(later.Exemptions, prev.Exemptions) {
		key, location, _ := strings.Cut(lifted, " ")
		wasGuarded := slices.ContainsFunc(prev.Conditions, func(condition string) bool {
			guard, guarded, _ := strings.Cut(condition, " ")
			return guard == key &&
				(!isPath(guarded) || !isPath(location) || coversPath(guarded, location))
		})
		if wasGuarded && !slices.Contains(lost, lifted) {
			lost = append(lost, lifted)
		}
	}
	return lost
}

// hasGuardsAndFolders reports whether r has every guard (access restriction) and public folder that other has.
func hasGuardsAndFolders(r, other api.AssetRelease) bool {
	return len(listLostConditions(other, r)) == 0
}
