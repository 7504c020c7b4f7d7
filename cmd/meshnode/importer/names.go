package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// assignNames gives each app a unique name, derived from its backend, path or host. The name "all" is reserved.
func (t *routeTable) assignNames(apps []app) {
	taken := map[string]bool{"all": true}
	for i := range apps {
		a := &apps[i]
		base := a.backend.name
		if len(a.paths) > 0 && base == "" {
			shortest := slices.MinFunc(a.paths, func(a, b string) int { return cmp.Compare(len(a), len(b)) })
			base = shortest[strings.LastIndexByte(shortest, '/')+1:]
		}
		if base == "" && len(a.hosts) > 0 {
			base = strings.TrimPrefix(strings.TrimPrefix(a.hosts[0], "*."), "www.")
			base, _, _ = strings.Cut(base, ".")
		}
		base = strings.Trim(strings.Map(sanitizeNameRune, strings.ToLower(base)), "-._")
		base = cmp.Or(base[:min(len(base), 60)], "app") // leave room for a numeric suffix
		a.name = base
		for k := 2; taken[a.name]; k++ {
			a.name = fmt.Sprintf("%s-%d", base, k)
		}
		taken[a.name] = true
	}
}

func sanitizeNameRune(r rune) rune {
	if (r >= 'a' && r <= 'z') ||
		(r >= '0' && r <= '9') ||
		r == '-' ||
		r == '_' ||
		r == '.' {
		return r
	}
	return '-'
}

// assignPorts gives each program a unique port, keeping the original port unless it is privileged or taken.
func (t *routeTable) assignPorts(apps []app) {
	// port to app name; "" = reserved
	taken := map[int]string{}
	for _, b := range t.backends { // local programs keep their ports
		for _, addr := range b.addrs {
			if hostOf(addr) == "" && portOf(addr) > 0 {
				taken[portOf(addr)] = ""
			}
		}
	}
	for i := range apps {
		a := &apps[i]
		if a.backend.isFilesOnly() && !a.backend.hasScripts { // a static site needs no port
			continue
		}
		original := 0
		if !a.backend.isFilesOnly() {
			original = portOf(a.backend.addrs[0])
		}
		owner, used := taken[original]
		a.port = original
		if original < 1024 ||
			(used && (owner != "" || hostOf(a.backend.addrs[0]) != "")) { // privileged, or another program's
			for a.port = max(original, 3000); a.port < 65535; a.port++ {
				if _, used := taken[a.port]; !used {
					break
				}
			}
		}
		switch {
		case a.port == original || original == 0:
		case owner != "":
			a.portNote = fmt.Sprintf("%d is the port of %s", original, owner)
		default:
			a.portNote = fmt.Sprintf("previously %d", original)
		}
		taken[a.port] = a.name
	}
}
