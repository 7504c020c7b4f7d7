package evidence

import (
	"fmt"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func isSticky(app spec.App) bool {
	hasStickySetting := app.Web.Sticky != "" && app.Web.Sticky != spec.StickyNone
	return hasStickySetting || app.Balance.Policy == spec.PolicyHash
}

// listConflicts returns the clues that speak against the app's settings on this many servers, or on several if servers is 0.
func listConflicts(app spec.App, servers int) []spec.Clue {
	p := app.Placement
	hasOneServer := servers == 1 || len(p.Nodes) == 1
	hasOneWorker := p.Total == 0 && app.Workers == 1 && hasOneServer
	if p.IsSingle() || hasOneWorker {
		return nil
	}
	_, limiting := Judge(app.Scaling.Clues)
	return filter(limiting, func(c spec.Clue) bool {
		switch findRule(c).spread {
		case spec.OneServer:
			return !hasOneServer
		case spec.Affinity:
			return !isSticky(app) && (c.Kind != protocol || !app.Web.IsHTTP())
		default:
			return true
		}
	})
}

// FindExclusiveData names the files of an app that a second process would damage, or returns "". written names what it has written.
func FindExclusiveData(app spec.App, written string) (data string) {
	for _, c := range app.Scaling.Clues {
		switch {
		case !isOnDisk(c) || findRule(c).spread != spec.OneWorker:
		case c.IsSeen && c.Kind != dataFolder:
			return c.Source
		default:
			data = written
		}
	}
	return data
}

// FindSeenDatabase names a database that the app's worker was seen to use, or returns "".
func FindSeenDatabase(app spec.App) string {
	for _, c := range app.Scaling.Clues {
		if c.IsSeen && c.Kind == database {
			return strings.TrimPrefix(c.Source, sqlitePrefix)
		}
	}
	return ""
}

// DescribeConflict warns of an app that is scaled against the evidence. It says nothing if old was in the same position.
func DescribeConflict(app, old spec.App, servers int, hasSiblings bool) Message {
	conflicts, known := listConflicts(app, servers), listConflicts(old, servers)
	if app.Workers != old.Workers || app.Placement.Total != old.Placement.Total {
		known = nil
	}
	if !slices.ContainsFunc(conflicts, func(c spec.Clue) bool { return !hasKind(known, c.Kind) }) {
		return Message{}
	}
	return describeConflicts(app, conflicts, hasSiblings)
}

func describeConflicts(app spec.App, conflicts []spec.Clue, hasSiblings bool) Message {
	reason, remedy := Explain(conflicts, app.Scaling.Clues)
	other := "run one worker: " + formatChange(app, hasSiblings, "-total 1")
	switch {
	case findRule(conflicts[0]).spread == spec.Affinity:
		other = "keep each client on one worker: " + formatChange(app, hasSiblings, "-sticky "+string(chooseSticky(app, conflicts)))
	case slices.ContainsFunc(conflicts, isOnDisk) && len(app.Placement.Nodes) != 1:
		other = "run one worker with all its files: meshnode data move " + api.ShellQuote(app.Name)
	}
	return Message{What: fmt.Sprintf("%s may not work with several workers, because %s", app.Name, reason),
		Remedy: remedy + ", or " + other}
}

// MayWriteFiles reports whether any clue speaks of an app's disk.
func MayWriteFiles(app spec.App) bool { return slices.ContainsFunc(app.Scaling.Clues, isOnDisk) }
