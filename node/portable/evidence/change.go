package evidence

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Change is an app that gets a new release.
type Change struct {
	App, Old spec.App
	Servers  int        // on which it runs
	Project  []spec.App // all its apps
}

// FindNewState says why a release would not work on the workers that the app has. State that the old release has too is not new.
func (c Change) FindNewState() Message {
	app := c.App
	app.Scaling.Clues = DropHandled(app.Scaling.Clues, app, c.Project)
	_, known := Judge(c.Old.Scaling.Clues)
	conflicts := filter(listUnaccepted(app, c.Servers), func(clue spec.Clue) bool {
		return !slices.ContainsFunc(known, func(other spec.Clue) bool { return nameRisk(other) == nameRisk(clue) })
	})
	if len(conflicts) == 0 {
		return Message{}
	}

	narrowing := "-total 1"
	if findRule(conflicts[0]).spread == spec.Affinity {
		narrowing = "-sticky " + string(chooseSticky(app, conflicts))
	}
	var risks []string
	for _, clue := range conflicts {
		risks = appendNew(risks, nameRisk(clue))
	}

	reason, _ := Explain(conflicts, app.Scaling.Clues)
	return Message{What: fmt.Sprintf("%s has several workers, and with this release %s", app.Name, reason),
		Remedy: fmt.Sprintf("deploy with -accept-risk %s if that does no harm, or else after: %s", strings.Join(risks, ","),
			formatChange(app, len(c.Project) > 1, narrowing))}
}

// nameRisk returns the word by which an operator accepts a clue.
func nameRisk(c spec.Clue) string {
	return cmp.Or(map[string]string{uploadFolder: uploads, dataFolder: files}[c.Kind], c.Kind)
}

// ListRisks returns the words that Accept takes.
func ListRisks() (risks []string) {
	for _, r := range listRules() {
		if r.spread != "" {
			risks = appendNew(risks, nameRisk(spec.Clue{Kind: r.kind}))
		}
	}
	return risks
}

// Accept returns the clues with the risks that the operator takes, also in later releases.
func Accept(clues []spec.Clue, risks []string) []spec.Clue {
	for _, risk := range risks {
		if c := (spec.Clue{Kind: accepted, Source: risk}); !slices.Contains(clues, c) {
			clues = append(slices.Clone(clues), c)
		}
	}
	return clues
}

func listUnaccepted(app spec.App, servers int) []spec.Clue {
	return filter(listConflicts(app, servers), func(c spec.Clue) bool {
		return !slices.Contains(app.Scaling.Clues, spec.Clue{Kind: accepted, Source: nameRisk(c)})
	})
}

// WithGuard returns the clues with the mark that says whether new state refuses a release.
func WithGuard(clues []spec.Clue, isOn bool) []spec.Clue {
	clues = filter(clues, func(c spec.Clue) bool { return c.Kind != guarded && c.Kind != decided })
	if isOn {
		return append(clues, spec.Clue{Kind: guarded})
	}
	return append(clues, spec.Clue{Kind: decided})
}

// IsDecided reports whether the operator had named an app's number of workers at its last release.
func IsDecided(app spec.App) bool { return hasKind(app.Scaling.Clues, decided) }

// IsGuarded reports whether a server may refuse an app's release for new state.
func IsGuarded(app spec.App) bool {
	return hasKind(app.Scaling.Clues, guarded) && !app.Placement.IsSingle()
}

// WithSeen returns the app with its clues corrected by what a worker shows.
func WithSeen(app spec.App, seen api.Observation) spec.App {
	data := slices.Sorted(maps.Keys(seen.Files))
	data = slices.DeleteFunc(data, func(name string) bool { return name == seen.DataFolder })
	app.Scaling.Clues = weigh(app.Scaling.Clues, seen, data)
	return app
}

// HasNewCure reports whether a release needs Redis for something that the old one did not have.
func HasNewCure(app, old spec.App) bool {
	isNew := func(c spec.Clue) bool { return c.Kind == cured && !slices.Contains(old.Scaling.Clues, c) }
	return slices.ContainsFunc(app.Scaling.Clues, isNew)
}

// MaySpread reports whether a server that joins would run an app. The leader has yet to judge one that starts alone.
func MaySpread(app spec.App) bool {
	isJudgedLater := app.StartsAlone() && app.Scaling.Chosen != ""
	isConfined := app.Placement.IsSingle() || len(app.Placement.Nodes) > 0
	return Applies(app) && !isConfined && !isJudgedLater
}

// FindHold returns why such an app must stay on its servers, or "". data is what only one of them has.
func FindHold(app spec.App, servers int, data []string) string {
	acceptsSplit := func(c spec.Clue) bool { return c.Kind == accepted && findKind(c.Source).isOnDisk }
	isAccepted := slices.ContainsFunc(app.Scaling.Clues, acceptsSplit)
	if len(data) > 0 && !isAccepted && !HasFormerFiles(app) {
		return "only one server has its data (" + describeFiles(data) + ")"
	}

	present := listConflicts(app, servers)
	added := filter(listUnaccepted(app, servers+1), func(c spec.Clue) bool { return !slices.Contains(present, c) })
	if len(added) == 0 || (app.Workers != 1 && !IsGuarded(app)) { // the operator may have named its number
		return ""
	}
	reason, _ := Explain(added, app.Scaling.Clues)
	return reason
}

// Hold keeps an app on these servers, as -on-node would.
func Hold(app spec.App, servers []string, reason string) spec.App {
	app = app.Clone().WithOverride(spec.ServersOverride, true)
	app.Placement.Nodes = servers
	app.Scaling.Clues = append(filter(app.Scaling.Clues, func(c spec.Clue) bool { return c.Kind != held }),
		spec.Clue{Kind: held, Source: sumServers(servers) + spec.Clip(reason, maxReasonBytes)})
	return app
}

const maxReasonBytes = 300

// sumServers begins the source of the clue, by which a hold is told from a later choice of the operator.
func sumServers(servers []string) string {
	return fmt.Sprintf("%08x ", crc32.ChecksumIEEE([]byte(strings.Join(servers, " "))))
}

// ExplainHold returns why an app has its servers, or "" unless Hold has chosen them.
func ExplainHold(app spec.App) string {
	for _, c := range app.Scaling.Clues {
		if reason, isCurrent := strings.CutPrefix(c.Source, sumServers(app.Placement.Nodes)); isCurrent && c.Kind == held {
			return reason
		}
	}
	return ""
}

// DescribeHold says why an app has not spread to a server that has joined.
func DescribeHold(app spec.App, hasSiblings bool) Message {
	reason := ExplainHold(app)
	if reason == "" {
		return Message{}
	}

	servers := strings.Join(app.Placement.Nodes, ", ")
	return Message{What: fmt.Sprintf("%s stays on %s, because %s", app.Name, servers, reason),
		Remedy: "when it no longer needs that, use all servers: " + formatChange(app, hasSiblings, "-on-node= -split-data")}
}
