package arch

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

func checkImports(h *house) []string {
	var out []string
	used := make(map[string]bool)
	for _, s := range h.sources {
		rows, ok := table[s.room]
		_, inSuite := h.files[s.room+"/suite_test.go"]
		if !ok && !inSuite {
			out = append(out, fmt.Sprintf("%s: the room %s is not in the table of imports", s.path, s.room))
			continue
		}
		for _, i := range s.file.Imports {
			p := pathOf(i)
			if standard(p) {
				continue
			}
			p = strings.TrimPrefix(p, module+"/")
			switch {
			case has(rows, p):
				used[s.room+" "+p] = true
			case s.test && (p == s.room || has(testTable[""], p) || has(testTable[s.room], p)):
			case s.test && inSuite && has(testTable[anySuite], p):
			default:
				out = append(out, h.at(i, "%s may not import %s", s.room, p))
			}
		}
	}
	return append(out, stale(h, used)...)
}

// stale are rows that nothing needs any more, and rows without a reason.
func stale(h *house, used map[string]bool) []string {
	var out []string
	rooms := h.rooms()
	for room, rows := range table {
		if !slices.Contains(rooms, room) && !slices.Contains(maybe, room) {
			out = append(out, fmt.Sprintf("table of imports: there is no room %s", room))
		}
		for _, u := range rows {
			if u.why == "" {
				out = append(out, fmt.Sprintf("table of imports: %s -> %s has no reason", room, u.path))
			}
			if !used[room+" "+u.path] {
				out = append(out, fmt.Sprintf("table of imports: %s does not import %s any more", room, u.path))
			}
		}
	}
	slices.Sort(out)
	return out
}

func has(rows []uses, p string) bool {
	return slices.ContainsFunc(rows, func(u uses) bool { return u.path == p })
}

// standard reports whether an import path is the standard library's: its first part has no dot, and it is not ours.
func standard(p string) bool {
	first, _, _ := strings.Cut(p, "/")
	return !strings.Contains(first, ".") && first != module && p != "C" && path.Clean(p) == p
}
