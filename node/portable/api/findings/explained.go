package findings

import (
	"slices"

	"meshnode/node/portable/api"
)

// DropExplained keeps one finding for each confined route or client, and drops the findings that are only its effects.
func DropExplained(all []api.Warning) (kept []api.Warning) {
	var causes []api.Warning
	for _, w := range all {
		isKnown := slices.ContainsFunc(causes, func(c api.Warning) bool { return c.App == w.App && c.Subject == w.Subject })
		if w.Code == api.FindingConfined && !isKnown {
			causes = append(causes, w)
		}
	}
	if len(causes) == 0 {
		return all
	}
	for _, w := range all {
		if w.Code != api.FindingConfined && !slices.ContainsFunc(causes, func(c api.Warning) bool { return isEffect(w, c) }) {
			kept = append(kept, w)
		}
	}
	return append(causes, kept...)
}

// isEffect relies on cause.Nodes, the servers on which the confined requests are ending workers.
func isEffect(w, cause api.Warning) bool {
	switch {
	case w.App != cause.App:
		return false
	case w.Code == Slow.Code && len(w.Routes) == 0: // no route is slow in its worker, so it is the wait of the confined requests
		return true
	case w.Code == Slow.Code, w.Code == Failing.Code, w.Code == RouteFailing.Code, w.Code == Abandoned.Code:
		return slices.Equal(w.Routes, []string{cause.Subject})
	case w.Code == CrashLoop.Code:
		return len(cause.Nodes) > 0
	case w.Code == AppFailed.Code, w.Code == WorkerUnhealthy.Code:
		return len(w.Nodes) > 0 && !slices.ContainsFunc(w.Nodes, func(node string) bool { return !slices.Contains(cause.Nodes, node) })
	}
	return false
}
