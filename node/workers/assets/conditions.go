package assets

import (
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// listGuards returns the keys by which rules keep clients out. A list of denied addresses changes often, and keeps nothing private.
func listGuards(r spec.Rules) (keys []string) {
	if len(r.Allow) > 0 && !slices.Contains(r.Allow, spec.Anybody) {
		keys = append(keys, "allow")
	}
	if slices.Contains(r.Deny, spec.Anybody) {
		keys = append(keys, "deny")
	}
	if len(r.Users) > 0 {
		keys = append(keys, "basic_auth")
	}
	return keys
}

// listConditions names the guards and the public folders of a site.
func listConditions(app spec.App) []string {
	all := listGuards(app.Web.Rules)
	for place, l := range app.Web.Locations {
		for _, key := range listGuards(l.Rules) {
			all = append(all, key+" "+place)
		}
	}
	if app.AsksPassword() {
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

// listOpenings names the guards that a site's locations lift, each with its location.
func listOpenings(w spec.Web) []string {
	all := []string{}
	for place, l := range w.Locations {
		own := listGuards(l.Rules)
		if slices.Contains(own, "deny") {
			continue
		}
		for _, key := range without([]string{"allow", "deny", "basic_auth"}, own) {
			if liftsGuard(w, place, key) {
				all = append(all, key+" "+place)
			}
		}
	}
	slices.Sort(all)
	return all
}

// liftsGuard reports whether a location may lack a guard that its files would have without it. A location of a path inherits from the
// site only. One of file names inherits from whatever is around it, and hides those that rules.Named puts behind it.
func liftsGuard(w spec.Web, place, key string) bool {
	l := w.Locations[place]
	replaces := slices.Contains(l.Off, key) || key != "basic_auth" && len(l.Allow)+len(l.Deny) > 0
	if isPath(place) && slices.Contains(listGuards(w.Rules), key) {
		return replaces
	}
	for other, o := range w.Locations {
		hides := isPath(other) && isPath(place) && encloses(other, place) ||
			!isPath(other) && !isPath(place) && place < other && len(l.Allow)+len(l.Deny)+len(l.Users) > 0
		if hides && slices.Contains(listGuards(o.Rules), key) {
			return true
		}
	}
	return replaces && !isPath(place)
}

// isPath tells a location of a path from one of file names.
func isPath(place string) bool { return strings.Contains(place, "/") }

// encloses reports whether the location of one path has the requests of another.
func encloses(outer, inner string) bool {
	inner = strings.TrimSuffix(strings.TrimPrefix(inner, "="), "*")
	if letters, ok := strings.CutSuffix(outer, "*"); ok {
		return strings.HasPrefix(inner, letters)
	}
	return spec.Within(inner, strings.TrimSuffix(outer, "/"))
}

// listGivenUp returns the guards and folders of a former release that a later one lacks, everywhere or in a location.
func listGivenUp(former, later api.AssetRelease) []string {
	lost := without(former.Conditions, later.Conditions)
	for _, opening := range without(later.Openings, former.Openings) {
		key, place, _ := strings.Cut(opening, " ")
		wasGuarded := slices.ContainsFunc(former.Conditions, func(condition string) bool {
			guard, guarded, _ := strings.Cut(condition, " ")
			return guard == key && (!isPath(guarded) || !isPath(place) || encloses(guarded, place))
		})
		if wasGuarded && !slices.Contains(lost, opening) {
			lost = append(lost, opening)
		}
	}
	return lost
}

// meetsConditions reports whether a release has all guards and folders of another.
func meetsConditions(r, of api.AssetRelease) bool { return len(listGivenUp(of, r)) == 0 }
