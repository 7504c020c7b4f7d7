package evidence

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// SessionWarning is what express-session prints in production when it has no store.
const SessionWarning = "connect.session() MemoryStore is not"

var (
	databaseFileRE = regexp.MustCompile(`\.(db3?|sqlite3?|duckdb|mdb)$`)
	// Runtimes and loggers lock files too, and SQLite locks its index of the journal.
	scratchFileRE = regexp.MustCompile(`/\.?cache[/.]|/hsperfdata_|\.log(\.lck)?$| \(deleted\)$|^/dev/|-shm$`)
)

// IsDatabase reports whether a file that a worker holds open for writing looks like an embedded database.
func IsDatabase(file string, isLocked bool) bool {
	return (isLocked || databaseFileRE.MatchString(file)) && !scratchFileRE.MatchString(file)
}

// SelectPackages returns those of a worker's loaded packages that the rules ask about.
func SelectPackages(loaded []string) []string {
	patterns := serverFrameworks + " next"
	for _, r := range slices.Concat(listMemoryRules(), listProcessRules()) {
		for _, match := range r.packages {
			patterns += " " + match.anyOf
		}
	}
	known := strings.Fields(patterns) // none of these has a wildcard
	return slices.DeleteFunc(slices.Clone(loaded), func(name string) bool { return !slices.Contains(known, name) })
}

// AwaitsReport reports whether a worker's own report could change what these clues mean.
func AwaitsReport(clues []spec.Clue) bool {
	return slices.ContainsFunc(clues, func(c spec.Clue) bool { return c.Kind == cured || isLoadedAtStart(c) })
}

// isLoadedAtStart is false for the packages of files and databases, which an app may load with its first request.
func isLoadedAtStart(c spec.Clue) bool {
	r := findKind(c.Kind)
	return !c.IsSeen && r.spread != "" && !r.isOnDisk
}

// weigh returns the clues of an app's sources, corrected by what its workers show. data is what its project has written.
func weigh(stored []spec.Clue, seen api.Observation, data []string) []spec.Clue {
	clues := filter(stored, func(c spec.Clue) bool { return !c.IsSeen })
	if seen.WarnsOfSessions {
		clues = addFact(clues, sessions, memoryStoreSource)
	}
	if seen.HasTimer && hasKind(clues, ownCode) {
		clues = addFact(clues, timers, "setInterval")
	}
	if seen.LacksPreload && hasKind(clues, revalidation) {
		clues = addFact(clues, ownPages, "it runs without meshnode's preload")
	}
	for _, c := range slices.Clone(clues) {
		switch {
		case seen.LacksPreload && isCuredRooms(c): // nothing proves the cure
			clues = append(clues, spec.Clue{Kind: rooms, Source: strings.Fields(c.Source)[1]})
		case !seen.HasReport:
		case c.Kind == cured && !seen.HasBroker, isCuredRooms(c) && seen.OnlyCaches:
			clues = weighCure(clues, c, seen)
		case c.Kind == rooms && holdsClients(c.Source, seen):
			clues = addFact(clues, rooms, describeClients(seen))
		case isLoadedAtStart(c) && isDisproved(c, seen):
			clues = append(clues, spec.Clue{Kind: unused, Source: c.Source, IsSeen: true})
		}
	}
	return weighFiles(clues, seen, data)
}

func addFact(clues []spec.Clue, kind, source string) []spec.Clue {
	fact := spec.Clue{Kind: kind, Source: source, IsSeen: true}
	isSame := func(c spec.Clue) bool {
		return c.IsSeen && c.Kind == kind && findRule(c).spread == findRule(fact).spread
	}
	if slices.ContainsFunc(clues, isSame) {
		return clues
	}
	return append(clues, fact)
}

func isCuredRooms(c spec.Clue) bool { return c.Kind == cured && strings.HasPrefix(c.Source, rooms+" ") }

// weighCure is for a cure that needs a broker, in workers that have reached none, or get no messages from it.
func weighCure(clues []spec.Clue, c spec.Clue, seen api.Observation) []spec.Clue {
	kind, rest, _ := strings.Cut(c.Source, " ")
	name, cure, _ := strings.Cut(rest, " ")
	switch {
	case seen.OnlyCaches && holdsClients(name, seen):
		return addFact(clues, kind, fmt.Sprintf("%s, and %s %s", describeClients(seen), cure, noSubscription))
	case kind == rooms && holdsClients(name, seen):
		return addFact(clues, kind, fmt.Sprintf("%s, and %s has no connection", describeClients(seen), cure))
	case kind != rooms && slices.Contains(seen.Packages, name):
		return addFact(clues, kind, fmt.Sprintf("it has loaded %s, and %s has no connection", name, cure))
	}
	return clues
}

// holdsClients does not trust a listener for WebSockets in Next.js, which always has one.
func holdsClients(name string, seen api.Observation) bool {
	if seen.HasStreams {
		return true
	}
	return seen.TakesWebSockets && slices.Contains(seen.Packages, name) && !slices.Contains(seen.Packages, "next")
}

func describeClients(seen api.Observation) string {
	if seen.HasStreams {
		return "visitors open streams"
	}
	return "it accepts WebSockets"
}

// isDisproved trusts a missing package only where every package would show: neither a bundle nor an ES module does.
func isDisproved(c spec.Clue, seen api.Observation) bool {
	refusesWebSockets := !seen.TakesWebSockets && !seen.HasNoPort
	if c.Kind == rooms && isListed(c.Source, webSocketPackages) && refusesWebSockets {
		return findPackage(seen.Packages, strings.TrimPrefix(findPackageRule(c).anyOf, webSocketPackages)) == ""
	}
	showsPackages := seen.IsCommonJS && findPackage(seen.Packages, serverFrameworks) != "" && !slices.Contains(seen.Packages, "next")
	return showsPackages && findPackage(seen.Packages, findPackageRule(c).anyOf) == ""
}

func weighFiles(clues []spec.Clue, seen api.Observation, data []string) []spec.Clue {
	switch {
	case seen.Database == "":
	case seen.SharesDatabase:
		clues = addFact(clues, database, sqlitePrefix+describeFiles([]string{path.Base(seen.Database)}))
	default:
		clues = addFact(clues, database, describeFiles([]string{path.Base(seen.Database)}))
	}
	if hasKind(clues, formerFiles) {
		return clues
	}
	byKind := make(map[api.FileKind][]string)
	for _, name := range data {
		byKind[seen.Files[name]] = append(byKind[seen.Files[name]], name)
		guess := spec.Clue{Kind: files, Source: path.Base(name) + ignoredSuffix}
		clues = filter(clues, func(c spec.Clue) bool { return c != guess })
	}
	if len(byKind[api.FileSQLite]) > 0 {
		clues = addFact(clues, database, sqlitePrefix+describeFiles(byKind[api.FileSQLite]))
	}
	if len(byKind[api.FileUploads]) > 0 {
		clues = addFact(clues, uploads, describeFiles(byKind[api.FileUploads]))
	}
	others := slices.Concat(byKind[api.FileOther], byKind[api.FileKey])
	isOnlyClue := len(others) > 0 && !slices.ContainsFunc(clues, isOnDisk)
	if len(byKind[api.FileOther]) > 0 || isOnlyClue {
		clues = addFact(clues, files, describeFiles(others))
	}
	// Beside a store, uploads may only pass through the folder.
	if seen.DataFolder == "" || hasKind(clues, networkStore) || slices.ContainsFunc(clues, isOnDisk) {
		return clues
	}
	if seen.Files[seen.DataFolder] == api.FileUploads {
		return addFact(clues, uploadFolder, describeFiles([]string{seen.DataFolder}))
	}
	return addFact(clues, dataFolder, describeFiles([]string{seen.DataFolder}))
}

func describeFiles(paths []string) string {
	const maxBytes = 200
	return spec.Clip(spec.DescribePaths(paths), maxBytes)
}
