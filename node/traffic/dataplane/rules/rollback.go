package rules

import (
	"maps"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// KeepGuards returns past with the passwords and address rules of current. Where current says nothing about a path, the old guard
// returns with the old code that it protects.
func KeepGuards(past, current spec.Web) spec.Web {
	places := listPlaces(current)
	merged, former := listPlaces(past), listPlaces(past)
	for path, old := range merged {
		old.Off = slices.DeleteFunc(slices.Clone(old.Off), func(key string) bool { return isAccessKey(key) && mentions(places, path, key) })
		if isReplaced(former, places, path, "basic_auth") {
			old.Users = nil
		}
		isShut := len(old.Allow) == 0 && slices.Contains(old.Deny, spec.AllClients) && len(places[path].Allow) == 0
		if isReplaced(former, places, path, "allow") {
			old.Allow = nil
		}
		if _, isStillThere := places[path]; isStillThere && !isShut && len(old.Allow) == 0 {
			old.Deny = nil
		}
		merged[path] = old
	}
	for path, now := range places {
		lifted := slices.DeleteFunc(slices.Clone(now.Off), func(key string) bool { return !isAccessKey(key) })
		if len(now.Users)+len(now.Allow)+len(now.Deny)+len(lifted) == 0 {
			continue
		}
		place, exists := merged[path]
		if !exists { // a new location would take the requests from the settings of the old one around it
			place = copySettings(merged, path)
		}
		if len(now.Users) > 0 {
			place.Users = now.Users
		}
		if len(now.Allow) > 0 {
			place.Allow = now.Allow
		}
		place.Deny = slices.Compact(slices.Concat(place.Deny, now.Deny))
		place.Off = slices.Compact(slices.Sorted(slices.Values(slices.Concat(place.Off, lifted))))
		merged[path] = place
	}
	past.Rules = merged[wholeSite].Rules
	delete(merged, wholeSite)
	if len(merged) > 0 {
		past.Locations = merged
	}
	past.Callers = current.Callers
	if current.ClientCA != "" && past.TLS != spec.TLSOff {
		past.ClientCA = current.ClientCA
	}
	return past
}

// wholeSite is the key of the site's own rules in the result of listPlaces.
const wholeSite = ""

func listPlaces(w spec.Web) map[string]spec.Location {
	places := map[string]spec.Location{wholeSite: {Rules: w.Rules}}
	maps.Copy(places, w.Locations)
	return places
}

func isAccessKey(key string) bool { return key == "basic_auth" || key == "allow" || key == "deny" }

func isAround(outer, path string) bool {
	return outer == path ||
		outer == wholeSite ||
		(strings.Contains(outer, "/") && strings.Contains(path, "/") && Covers(outer, path))
}

// formatGuard returns a text that is equal for equal values of a key, and empty if the place does not set it.
func formatGuard(l spec.Location, key string) string {
	values := map[string][]string{"allow": l.Allow, "deny": l.Deny}[key]
	if key == "basic_auth" {
		for _, user := range slices.Sorted(maps.Keys(l.Users)) {
			values = append(values, user+":"+l.Users[user])
		}
	}
	return strings.Join(values, " ")
}

// mentions reports whether a place at or around path sets or lifts a key.
func mentions(places map[string]spec.Location, path, key string) bool {
	for outer, l := range places {
		if isAround(outer, path) && (formatGuard(l, key) != "" || slices.Contains(l.Off, key)) {
			return true
		}
	}
	return false
}

// isReplaced reports whether an old guard has a successor: at its own path, or a new value around it that no location in between lifts.
func isReplaced(past, current map[string]spec.Location, path, key string) bool {
	if formatGuard(current[path], key) != "" || slices.Contains(current[path].Off, key) {
		return true
	}
	hasNewValue := false
	for outer, l := range current {
		if !isAround(outer, path) {
			continue
		}
		if slices.Contains(l.Off, key) {
			return false
		}
		value := formatGuard(l, key)
		hasNewValue = hasNewValue || (value != "" && value != formatGuard(past[outer], key))
	}
	return hasNewValue
}

// copySettings returns a location for path with the headers and the port of the nearest location around it.
func copySettings(places map[string]spec.Location, path string) spec.Location {
	nearest := wholeSite
	for outer := range places {
		if isAround(outer, path) && len(outer) > len(nearest) {
			nearest = outer
		}
	}
	if nearest == wholeSite {
		return spec.Location{}
	}
	l := places[nearest]
	return spec.Location{Port: l.Port, ResponseTimeout: l.ResponseTimeout,
		Rules: spec.Rules{Headers: l.Headers, RequestHeaders: l.RequestHeaders, ErrorPages: l.ErrorPages}}
}
