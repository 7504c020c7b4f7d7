package rules

import (
	"slices"
	"strings"

	"meshnode/balancer/web"
	"meshnode/store/spec"
)

// A guard holds below its path, until a location sets the same key or turns it off.

func setsGuard(l spec.Location) bool {
	return len(l.Allow)+len(l.Deny)+len(l.Users) > 0 || l.MaxBody > 0 || l.RateLimit != spec.Rate{}
}

// Covers reports whether a location's guards reach all of a path pattern. Case is ignored, as some frameworks ignore it.
func Covers(location, path string) bool {
	return web.EnclosingPrefix(strings.ToLower(path), []string{strings.ToLower(location)}) != ""
}

// listEnclosing returns the locations that cover path, the outermost first. A location that is spelled like path comes last.
func listEnclosing(path string, locations []string) []string {
	enclosing := slices.DeleteFunc(slices.Sorted(slices.Values(locations)), func(location string) bool { return !Covers(location, path) })
	slices.SortStableFunc(enclosing, func(a, b string) int {
		switch {
		case a == path:
			return 1
		case b == path:
			return -1
		case Covers(a, b) == Covers(b, a):
			return 0
		case Covers(a, b):
			return -1
		}
		return 1
	})
	return enclosing
}

// applyGuards lays a location's guards over those that the part has inherited.
func (p *Part) applyGuards(name string, l spec.Location) {
	isOff := func(key string) bool { return slices.Contains(l.Off, key) }
	r := &p.Web.Rules
	if isOff("allow") {
		r.Allow = nil
	}
	if isOff("deny") {
		r.Deny = nil
	}
	r.Allow, r.Deny = mergeAddresses(*r, l.Rules)
	if len(l.Users) > 0 || isOff("basic_auth") {
		r.Users, p.AuthOrigin = l.Users, name
	}
	if l.MaxBody > 0 || isOff("max_body") {
		p.Web.MaxBody = l.MaxBody
	}
	if l.RateLimit != (spec.Rate{}) || isOff("rate_limit") {
		p.Web.RateLimit, p.LimitOrigin = l.RateLimit, name
	}
}

// mergeAddresses returns the lists of a location. Its allow replaces the inherited one, and its deny only ever refuses more clients.
func mergeAddresses(inherited, own spec.Rules) (allow, deny []string) {
	deny = slices.DeleteFunc(slices.Clone(inherited.Deny), func(network string) bool {
		return slices.ContainsFunc(own.Allow, func(other string) bool { return isSameNetwork(network, other) })
	})
	deny = append(deny, own.Deny...)
	if len(own.Allow) > 0 {
		return own.Allow, deny
	}
	// The smallest network decides, so an inherited exception would beat the location's deny.
	allow = slices.DeleteFunc(slices.Clone(inherited.Allow), func(network string) bool { return isWithin(network, own.Deny) })
	if len(allow) == 0 && len(inherited.Allow) > 0 {
		return nil, []string{spec.AllClients}
	}
	return allow, deny
}

func isSameNetwork(a, b string) bool { return isWithin(a, []string{b}) && isWithin(b, []string{a}) }

// isWithin reports whether one of the others contains a network. They are validated.
func isWithin(network string, others []string) bool {
	if slices.Contains(others, spec.AllClients) {
		return true
	}
	inner, _ := spec.ParseNetwork(network)
	for _, outer := range parseNetworks(others) {
		if inner.IsValid() && outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr()) {
			return true
		}
	}
	return false
}
