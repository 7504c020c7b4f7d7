package findings

import (
	"slices"

	"meshnode/node/portable/api"
)

// clueCode marks a clue: a fact that is shown only as part of the findings that it explains.
const clueCode = "clue"

// explanation says that findings of one kind can be effects of another finding about the same app. Kinds are compared by their codes,
// because a finding from another server has nothing else.
type explanation struct {
	effect, cause Kind
	applies       func(effect, cause api.Warning) bool // nil = always
	isKept        bool                                 // the effect stays, with the cause's text and remedy; otherwise it is dropped
}

func listExplanations() []explanation {
	return []explanation{
		{effect: Slow, cause: confined, applies: namesNoRoute}, // no route is slow in its worker: the confined requests wait
		{effect: Slow, cause: confined, applies: namesOnlyThatRoute},
		{effect: Failing, cause: confined, applies: namesOnlyThatRoute},
		{effect: RouteFailing, cause: confined, applies: namesOnlyThatRoute},
		{effect: Abandoned, cause: confined, applies: namesOnlyThatRoute},
		{effect: CrashLoop, cause: confined, applies: endsWorkers},
		{effect: AppFailed, cause: confined, applies: endsWorkersThere},
		{effect: WorkerUnhealthy, cause: confined, applies: endsWorkersThere},
		{effect: WorkerHung, cause: AwaitsDependency, isKept: true}, // a synchronous worker looks hung while it waits
	}
}

func namesNoRoute(effect, _ api.Warning) bool { return len(effect.Routes) == 0 }

func namesOnlyThatRoute(effect, cause api.Warning) bool {
	return slices.Equal(effect.Routes, []string{cause.Subject})
}

// endsWorkers relies on cause.Nodes, the servers on which the confined requests are ending workers.
func endsWorkers(_, cause api.Warning) bool { return len(cause.Nodes) > 0 }

func endsWorkersThere(effect, cause api.Warning) bool {
	isElsewhere := func(node string) bool { return !slices.Contains(cause.Nodes, node) }
	return len(effect.Nodes) > 0 && !slices.ContainsFunc(effect.Nodes, isElsewhere)
}

// Explain drops or completes the findings that another finding or a clue explains. It keeps one finding for each confined route or client.
func Explain(found, clues []api.Warning) (kept []api.Warning) {
	found = dropRepeatedConfinements(found)
	causes := make(map[string][]api.Warning) // by app
	for _, w := range slices.Concat(found, clues) {
		causes[w.App] = append(causes[w.App], w)
	}
	for _, w := range found {
		e, cause, isExplained := findCause(w, causes[w.App])
		switch {
		case !isExplained:
			kept = append(kept, w)
		case e.isKept:
			w.What += "; " + cause.What
			w.Remedy = cause.Remedy
			kept = append(kept, w)
		}
	}
	return kept
}

func findCause(effect api.Warning, causes []api.Warning) (_ explanation, _ api.Warning, isFound bool) {
	for _, e := range listExplanations() {
		if e.effect.Code != effect.Code {
			continue
		}
		for _, cause := range causes {
			if cause.Code == e.cause.Code && (e.applies == nil || e.applies(effect, cause)) {
				return e, cause, true
			}
		}
	}
	return explanation{}, api.Warning{}, false
}

// dropRepeatedConfinements is needed because servers word the same confinement differently, so that Merge keeps each.
func dropRepeatedConfinements(all []api.Warning) (kept []api.Warning) {
	seen := make(map[string]bool)
	for _, w := range all {
		if w.Code == confined.Code {
			if seen[w.Key()] {
				continue
			}
			seen[w.Key()] = true
		}
		kept = append(kept, w)
	}
	return kept
}
