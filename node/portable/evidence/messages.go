package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Message is what the operator is told about an app. The zero value says nothing.
type Message struct {
	What, Remedy string
	Step         string // the highest safe step, with its command
	Doubt        string // what to do if a guess is wrong
}

// JoinAdvice returns the remedy and the step as one line, which ends with a command.
func (m Message) JoinAdvice() string { return strings.Trim(m.Remedy+"; "+m.Step, "; ") }

// DescribeSpread names a step.
func DescribeSpread(spread spec.Spread) string {
	return map[spec.Spread]string{spec.OneWorker: "one worker", spec.OneServer: "every core of one server",
		spec.Affinity: "every core with affinity", spec.EveryCore: "every core"}[spread]
}

// Explain returns what the limiting ones of all an app's clues say, like "it writes files (seen: db.json)", and what would remove them.
func Explain(limiting, all []spec.Clue) (reason, remedy string) {
	var reasons, remedies []string
	for i, c := range limiting {
		r := findRule(c)
		isLike := func(other spec.Clue) bool { return other.Kind == c.Kind && findRule(other).spread == r.spread }
		isBetter := func(other spec.Clue) bool { return isLike(other) && other.IsSeen && !c.IsSeen }
		isRepeatedGuess := !c.IsSeen && slices.ContainsFunc(limiting[:i], isLike)
		if slices.ContainsFunc(limiting, isBetter) || isRepeatedGuess {
			continue
		}
		text := r.guess + " (a guess from " + c.Source + ")"
		if c.IsSeen {
			text = strings.TrimSuffix(r.fact+" (seen: "+c.Source+")", " (seen: )")
		}
		reasons = appendNew(reasons, text)
		remedies = appendNew(remedies, findRemedy(c, all))
	}
	return "it " + joinClauses(reasons), joinClauses(remedies)
}

func appendNew(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// findRemedy prefers the database server that the project has, and else the remedy for the package that it lists.
func findRemedy(c spec.Clue, all []spec.Clue) string {
	remedy, spread := "", findRule(c).spread
	for _, other := range all {
		name, isCure := strings.CutPrefix(other.Source, c.Kind+" ")
		if other.Kind == cured &&
			isCure &&
			c.IsSeen &&
			!strings.HasSuffix(c.Source, noSubscription) {
			_, cure, _ := strings.Cut(name, " ")
			return "connect " + cure + " to Redis" + createRedis
		}
		if other.Kind == c.Kind && findRule(other).spread == spread && !strings.HasPrefix(c.Source, sqlitePrefix) {
			remedy = cmp.Or(remedy, findPackageRule(other).remedy)
		}
	}
	remedy = cmp.Or(remedy, findRule(c).remedy)
	if !strings.HasPrefix(remedy, "keep sessions in Redis with connect-redis") {
		return remedy
	}
	for _, store := range [][2]string{{postgreSQL + " " + postgresDrivers, "PostgreSQL with connect-pg-simple"},
		{"mysql mysql2 mariadb", "MySQL with express-mysql-session"}, {"mongodb mongoose", "MongoDB with connect-mongo"}} {
		if slices.ContainsFunc(all, func(c spec.Clue) bool { return c.Kind == networkStore && isListed(c.Source, store[0]) }) {
			return "keep sessions in " + store[1]
		}
	}
	return remedy
}

func joinClauses(clauses []string) string {
	last := len(clauses) - 1
	if last < 1 {
		return strings.Join(clauses, "")
	}
	return strings.Join(clauses[:last], ", ") + ", and " + clauses[last]
}

// formatChange returns a command for one app. Without -only, the name of a project's main app stands for the whole project.
func formatChange(app spec.App, hasSiblings bool, flags string) string {
	name := api.ShellQuote(app.Name)
	if hasSiblings {
		name += " -only " + name
	}
	return "meshnode change " + name + " " + flags
}

// findStep returns the highest step that these clues allow for an app with one worker, and the flags for it. Both are empty for none.
func findStep(app spec.App, clues []spec.Clue) (words, flags string) {
	needed, limiting := Judge(clues)
	words, flags = "every core", "-i max"
	switch {
	case needed == spec.OneWorker:
		return "", ""
	case needed == spec.OneServer:
		server := cmp.Or(append(slices.Sorted(maps.Keys(app.Placed)), "SERVER")...)
		words, flags = words+" of "+server, flags+" -on-node "+api.ShellQuote(server)
	case len(app.Placement.Nodes) == 1: // as after a move of its data
		flags += " -on-node="
	}
	sticky := chooseSticky(app, limiting)
	if sticky != "" && !isSticky(app) {
		words, flags = words+", with each visitor on the same worker", flags+" -sticky "+string(sticky)
	}
	for _, c := range clues {
		if c.Kind == formerFiles && needed != spec.OneServer {
			words, flags = words+", if it no longer needs "+c.Source, flags+" -split-data"
		}
	}
	return words, flags
}

// describeDoubt leaves out a guessed database, because a wrong answer would split it.
func describeDoubt(app spec.App, hasSiblings bool) string {
	clues := app.Scaling.Clues
	_, limiting := Judge(clues)
	var sources []string
	rest := filter(clues, func(c spec.Clue) bool {
		isDoubted := slices.Contains(limiting, c) && slices.Contains([]string{rooms, uploads, timers, bot, subscriber}, c.Kind) &&
			!slices.ContainsFunc(clues, func(other spec.Clue) bool { return other.Kind == c.Kind && other.IsSeen })
		if isDoubted {
			sources = appendNew(sources, c.Source)
		}
		return !isDoubted
	})
	_, safe := findStep(app, clues)
	_, flags := findStep(app, rest)
	if flags == safe {
		return ""
	}
	return fmt.Sprintf("if the guess from %s is wrong: %s", strings.Join(sources, " and "), formatChange(app, hasSiblings, flags))
}

// DescribeChoice says why meshnode holds an app back, or that it no longer needs to.
func DescribeChoice(app spec.App, hasSiblings bool) (m Message) {
	if !KeepsRunning(app) {
		return m
	}

	s := app.Scaling
	needed, limiting := Judge(s.Clues)
	reason, remedy := Explain(limiting, s.Clues)
	words, flags := findStep(app, s.Clues)
	if flags != "" && app.IsLimited() {
		m.Step = fmt.Sprintf("to use %s: %s", words, formatChange(app, hasSiblings, flags))
	}
	whom := map[spec.Sticky]string{spec.StickyAddress: "client address", spec.StickyCookie: "browser"}[app.Web.Sticky]
	switch {
	case app.IsLimited() && needed == spec.EveryCore:
		m.What = app.Name + " has one worker, but " + describeAbsence(s.Clues)
	case app.IsLimited():
		m.What, m.Remedy = fmt.Sprintf("%s gets one worker, because %s", app.Name, reason), "to balance it over all servers, "+remedy
		m.Doubt = describeDoubt(app, hasSiblings)
	case s.Chosen == spec.Affinity && needed == spec.Affinity:
		m.What = fmt.Sprintf("%s keeps each %s on one worker, because %s", app.Name, whom, reason)
		m.Remedy = "to balance by load, " + remedy
		m.Doubt = "to do so anyway: " + formatChange(app, hasSiblings, "-sticky none")
	case s.Chosen == spec.Affinity && needed == spec.EveryCore:
		m.What = fmt.Sprintf("%s keeps each %s on one worker, but %s", app.Name, whom, describeAbsence(s.Clues))
		m.Step = "to balance by load: " + formatChange(app, hasSiblings, "-sticky none")
	}
	return m
}

func describeAbsence(clues []spec.Clue) string {
	var facts []string
	for _, c := range clues {
		switch {
		case c.Kind != unused:
		case isListed(c.Source, webSocketPackages):
			facts = appendNew(facts, "accepts no WebSockets, though it lists "+c.Source)
		default:
			facts = appendNew(facts, "has not loaded "+c.Source)
		}
	}
	if len(facts) == 0 {
		return "this release shows no state that needs that"
	}
	return "it " + joinClauses(facts)
}

// DescribeBlindSpot is the line for a new app that meshnode has not held back.
func DescribeBlindSpot(app spec.App, hasSiblings bool) string {
	example := "a cache or a random secret"
	for _, c := range app.Scaling.Clues {
		if c.Kind == cache {
			example = "that of " + c.Source
		}
	}
	return fmt.Sprintf("%s shows no state, but meshnode cannot see any in variables, such as %s; if it must be shared: %s", app.Name,
		example, formatChange(app, hasSiblings, "-total 1"))
}
