package web

import (
	"slices"
	"strings"
)

// Aliases are further names for one host of the table.
type Aliases struct {
	Of    string   // Of is the host, as a Route has it.
	Apps  []string // Apps are those of the host's apps that serve the aliases.
	Hosts []string // Hosts are lower-case names. One that a Route has is no alias.
}

// WithAliases returns the table with these aliases in place of its own. The sites stay the same, with all that they keep in memory.
func (t *Table) WithAliases(all []Aliases) *Table {
	next := *t
	next.aliases = make(map[string][]prefixRoute)
	for _, a := range all {
		routes := t.exact[a.Of]
		if domain, isWildcard := strings.CutPrefix(a.Of, "*."); isWildcard {
			routes = t.wildcard[domain]
		}
		routes = slices.DeleteFunc(slices.Clone(routes), func(r prefixRoute) bool { return !slices.Contains(a.Apps, r.site.App) })
		for _, host := range a.Hosts {
			next.aliases[host] = routes
		}
	}
	return &next
}
