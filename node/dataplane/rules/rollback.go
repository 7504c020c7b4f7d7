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
	merged := listPlaces(past)
	for path, old := range merged {
		old.Off = slices.DeleteFunc(slices.Clone(old.Off), func(key string) bool { return isAccessKey(key) && mentions(places, path, key) })
		if mentions(places, path, "basic_auth") {
			old.Users = nil
		}
		isShut := len(old.Allow) == 0 && slices.Contains(old.Deny, spec.AllClients) && len(places[path].Allow) == 0
		if mentions(places, path, "allow") {
			old.Allow = nil
		}
		if !isShut && len(old.Allow) == 0 {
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
	return outer == path || outer == wholeSite || strings.Contains(outer, "/") && strings.Contains(path, "/") && Covers(outer, path)
}

// mentions reports whether a place at or around path sets or lifts a key.
func mentions(places map[string]spec.Location, path, key string) bool {
	for outer, l := range places {
		sizes := map[string]int{"basic_auth": len(l.Users), "allow": len(l.Allow), "deny": len(l.Deny)}
		if isAround(outer, path) && (sizes[key] > 0 || slices.Contains(l.Off, key)) {
			return true
		}
	}
	return false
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
