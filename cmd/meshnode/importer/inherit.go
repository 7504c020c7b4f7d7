package importer

import (
	"slices"
	"strings"

	"meshnode/store/spec"
)

// In an app file, a location inherits the guards of the locations around it. In NGINX it does not, so it must lift them by name.

func isGuardKey(e entry) bool {
	return slices.Contains([]string{"allow", "deny", "basic_auth", "max_body", "rate_limit"}, e.key)
}

func isAddressKey(e entry) bool { return e.key == "allow" || e.key == "deny" }

// findEnclosing returns the route whose guards the location of r inherits, or base for those of the app.
func findEnclosing(r, base *route, routes []*route) *route {
	var nearest *route
	for _, other := range routes {
		if other != r && coversPath(strings.ToLower(other.path), strings.ToLower(r.path)) &&
			(nearest == nil || coversPath(nearest.path, other.path)) {
			nearest = other
		}
	}
	if nearest == nil {
		return base
	}
	return nearest
}

// toLocation returns the keys that give a location exactly the rules r. It inherits guards from enclosing, and all else from app.
func (r rules) toLocation(app, enclosing rules) []entry {
	guards := slices.DeleteFunc(r.diffFrom(enclosing), func(e entry) bool { return !isGuardKey(e) })
	if slices.ContainsFunc(guards, isAddressKey) {
		guards = slices.Concat(r.replaceAddresses(enclosing), slices.DeleteFunc(guards, isAddressKey))
	}
	keys := slices.Concat(slices.DeleteFunc(r.diffFrom(app), isGuardKey), guards)
	order := strings.Fields("strip_path allow deny basic_auth headers request_headers error_pages max_body response_timeout rate_limit")
	slices.SortStableFunc(keys, func(a, b entry) int { return slices.Index(order, a.key) - slices.Index(order, b.key) })
	return keys
}

// replaceAddresses returns address rules that leave nothing of the inherited ones in force.
func (r rules) replaceAddresses(enclosing rules) []entry {
	if enclosing.closedBy != "" {
		enclosing.allow, enclosing.deny = nil, []string{spec.AllClients}
	}
	isClosed := r.closedBy != "" || (len(r.allow) == 0 && slices.Contains(r.deny, spec.AllClients))
	if len(r.deny) > 0 && !isClosed { // its deny adds to the inherited one, whose entries only an allow lifts
		lifted := slices.DeleteFunc(slices.Clone(enclosing.deny), func(network string) bool { return !r.admits(network) })
		if len(lifted) > 0 && len(r.allow) == 0 {
			lifted = append(lifted, spec.AllClients)
		}
		r.allow = slices.Compact(slices.Concat(r.allow, lifted))
	}
	keys := slices.DeleteFunc(r.toEntries(), func(e entry) bool { return !isAddressKey(e) })
	if len(r.allow) == 0 && len(enclosing.allow) > 0 && !isClosed {
		keys = append(keys, entry{key: "allow", value: "false"})
	}
	if len(r.deny) == 0 && len(enclosing.deny) > 0 && !isClosed {
		keys = append(keys, entry{key: "deny", value: "false"})
	}
	return keys
}

// admits reports what the smallest entry that contains a network says.
func (r rules) admits(network string) bool {
	isAdmitted := len(r.allow) == 0 || slices.Contains(r.allow, spec.AllClients)
	inner, isNetwork := parseNetwork(network)
	longest := -1
	for i, text := range slices.Concat(r.allow, r.deny) {
		outer, isValid := parseNetwork(text)
		if isNetwork &&
			isValid &&
			outer.Bits() > longest &&
			outer.Bits() <= inner.Bits() &&
			outer.Contains(inner.Addr()) {
			isAdmitted, longest = i < len(r.allow), outer.Bits()
		}
	}
	return isAdmitted
}

// noteOpenPath names a path that lacks the password or the address rules of the path around it.
func (t *routeTable) noteOpenPath(r, enclosing *route) {
	var lifted []string
	if r.rules.auth == "" && enclosing.rules.auth != "" {
		lifted = append(lifted, "password")
	}
	if len(r.rules.allow) == 0 && (len(enclosing.rules.allow) > 0 || slices.Contains(enclosing.rules.deny, spec.AllClients)) {
		lifted = append(lifted, "address rules")
	}
	if len(lifted) > 0 && r.rules.closedBy == "" && !slices.Equal(r.rules.deny, []string{spec.AllClients}) {
		t.notes.addInfo(r.source, "%s stays open, without the %s of %s; to close it, remove the keys that are false in its location",
			r.path, strings.Join(lifted, " and "), enclosing.path)
	}
}
