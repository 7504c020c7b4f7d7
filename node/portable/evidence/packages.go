package evidence

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// Project is what an app's sources and settings tell.
type Project struct {
	Packages     []string          // those that it needs to run
	Variables    map[string]string // a stored secret is spec.Masked
	PrismaSchema string
	GitIgnore    string
	Revalidation string // a source file that revalidates Next.js's cache
	NextMajor    int    // 0 if it is not known
}

var (
	prismaProviderRE = regexp.MustCompile(`(?m)^\s*datasource\s+\w+\s*\{(?:[^}]*?\n)?\s*provider\s*=\s*"(\w{1,20})"`)
	ignoredDataRE    = regexp.MustCompile(`(?m)^/?(data|(?:db|data)\.json)(?:/\**)?\s*$`)
	ignoredUploadsRE = regexp.MustCompile(`(?m)^/?((?:public/)?uploads?)(?:/\**)?\s*$`)
	brokerNameRE     = regexp.MustCompile(`redis|valkey|^nats$`)
	databaseURLRE    = regexp.MustCompile(`^(postgres(ql)?|mysql2?|mariadb|mongodb(\+srv)?|mssql|sqlserver|libsql)://`)
	databaseNameRE   = regexp.MustCompile(`(^|_)(DATABASE|DB|PG|POSTGRES\w*|MYSQL|MARIADB|MONGO\w*)_?(URL|URI|HOST|CONNECTION_STRING)$`)
)

// ListClues applies the table to the project.
func (p Project) ListClues() (clues []spec.Clue) {
	for _, r := range listRules() {
		for _, match := range r.packages {
			name, cure := p.findPackage(match.anyOf), p.findPackage(match.unless)
			switch {
			case name == "", isListed(name, sqlitePackages+" "+embeddedSQL) && p.usesDatabaseServer():
			case cure == "":
				clues = append(clues, spec.Clue{Kind: r.kind, Source: name})
			case p.needsBroker(match.unless):
				clues = append(clues, spec.Clue{Kind: cured, Source: r.kind + " " + name + " " + cure})
			case r.kind == rooms:
				clues = append(clues, spec.Clue{Kind: sharedRooms, Source: cure})
			}
		}
	}
	provider := ""
	for _, match := range prismaProviderRE.FindAllStringSubmatch(p.PrismaSchema, 1) {
		provider = match[1]
	}
	switch {
	case provider == "sqlite" && !p.usesDatabaseServer():
		clues = append(clues, spec.Clue{Kind: database, Source: prismaSQLite})
	case provider == "postgresql", p.hasPostgresURL() && p.findPackage(postgresDrivers) == "":
		clues = append(clues, spec.Clue{Kind: networkStore, Source: postgreSQL})
	case provider != "":
		clues = append(clues, spec.Clue{Kind: networkStore, Source: otherServer})
	}
	return p.addIgnoredFolders(append(clues, p.listRevalidation()...))
}

func (p Project) listRevalidation() []spec.Clue {
	const maxBytes = 100
	file := spec.Clip(p.Revalidation, maxBytes)
	switch {
	case file == "":
		return nil
	case !slices.Contains([]int{0, 15, 16}, p.NextMajor): // those to which the preload gives its cache handlers
		return []spec.Clue{{Kind: ownPages, Source: fmt.Sprintf("%s, with Next.js %d", file, p.NextMajor)}}
	}
	return []spec.Clue{{Kind: revalidation, Source: file}}
}

// needsBroker reports whether each of these cures that the project lists works only with a connection to Redis or NATS.
func (p Project) needsBroker(cures string) bool {
	return !slices.ContainsFunc(p.Packages, func(name string) bool { return isListed(name, cures) && !brokerNameRE.MatchString(name) })
}

func (p Project) hasPostgresURL() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.Variables)), func(value string) bool {
		return strings.HasPrefix(value, "postgres://") || strings.HasPrefix(value, "postgresql://")
	})
}

// addIgnoredFolders is for an app that writes nothing until its first request. Beside a database server, data/ is often that of a local
// container.
func (p Project) addIgnoredFolders(clues []spec.Clue) []spec.Clue {
	uploaded := ignoredUploadsRE.FindStringSubmatch(p.GitIgnore)
	if uploaded != nil && p.findPackage(objectStores) == "" && !hasKind(clues, uploads) {
		clues = append(clues, spec.Clue{Kind: uploads, Source: uploaded[1] + ignoredSuffix})
	}
	data := ignoredDataRE.FindStringSubmatch(p.GitIgnore)
	if data == nil {
		return clues
	}
	usesServer := hasKind(clues, networkStore) || p.findPackage(brokers) != ""
	if !usesServer && !slices.ContainsFunc(clues, isOnDisk) {
		clues = append(clues, spec.Clue{Kind: files, Source: data[1] + ignoredSuffix})
	}
	return clues
}

func (p Project) findPackage(patterns string) string { return findPackage(p.Packages, patterns) }

// usesDatabaseServer is for apps that offer several databases. They fall back on SQLite unless they are given a server.
func (p Project) usesDatabaseServer() bool {
	for name, value := range p.Variables {
		isHost := value != "" && strings.HasSuffix(name, "HOST")
		namesServer := databaseNameRE.MatchString(name) && (value == spec.Masked || isHost)
		if namesServer || databaseURLRE.MatchString(value) {
			return p.findPackage(databaseDrivers+" @libsql/client") != ""
		}
	}
	return false
}

// AddOwnCode is for an app without a known framework. Unless it has a database server, a timer of its own is then a sign of state.
func AddOwnCode(clues []spec.Clue) []spec.Clue {
	if hasDatabaseServer(clues) {
		return clues
	}
	return append(clues, spec.Clue{Kind: ownCode})
}

func hasDatabaseServer(clues []spec.Clue) bool {
	return slices.ContainsFunc(clues, func(c spec.Clue) bool { return c.Kind == networkStore && !isListed(c.Source, objectStores) })
}

// DropHandled removes the clues that the operator has dealt with. A single worker that serves some of the site's paths is taken to
// have its rooms and files. It excuses no timer or bot: only the app's own worker can show that it has none.
func DropHandled(clues []spec.Clue, app spec.App, project []spec.App) []spec.Clue {
	var handled []string
	if app.Web.IsHTTP() { // the proxy reads the requests, and routes them by their session
		handled = append(handled, protocol)
	}
	for _, other := range project {
		if other.Name == app.Name || !other.Placement.IsSingle() || other.IsLimited() {
			continue
		}
		if other.LooksLikeStep() || other.Job() {
			continue
		}
		if len(other.Web.Paths) > 0 {
			handled = append(handled, rooms, uploads, files, uploadFolder, dataFolder)
		}
	}
	return filter(clues, func(c spec.Clue) bool { return !slices.Contains(handled, c.Kind) })
}

// Update returns the clues of a new release, given those of its packages and the project's data on the servers.
func Update(old spec.App, clues []spec.Clue, data []string) []spec.Clue {
	clues = append(clues, filter(old.Scaling.Clues, func(c spec.Clue) bool {
		return c.Kind == accepted || (c.Kind == held && ExplainHold(old) != "")
	})...)
	if !old.IsLimited() { // the leader looks at no worker, so nothing would ever remove a fact
		return append(clues, filter(old.Scaling.Clues, func(c spec.Clue) bool { return c.Kind == formerFiles || c.Kind == unused })...)
	}
	before := old.Scaling.Clues
	hasLeftDisk := slices.ContainsFunc(before, func(c spec.Clue) bool { return isOnDisk(c) && !c.IsSeen && !hasKind(clues, c.Kind) })
	hasNewStore := slices.ContainsFunc(clues, func(c spec.Clue) bool {
		return c.Kind == networkStore && !slices.Contains(before, c) && isListed(c.Source, databaseDrivers+" "+objectStores)
	})
	mayHaveFormerFiles := hasLeftDisk || hasNewStore || hasKind(before, formerFiles)
	if len(data) > 0 && mayHaveFormerFiles {
		clues = append(clues, spec.Clue{Kind: formerFiles, Source: describeFiles(data)})
	}
	return append(clues, filter(before, func(c spec.Clue) bool { return c.IsSeen })...)
}

// HasFormerFiles reports whether an app has moved its state off the disk, where its old files still are.
func HasFormerFiles(app spec.App) bool {
	return hasKind(app.Scaling.Clues, formerFiles) && !slices.ContainsFunc(app.Scaling.Clues, isOnDisk)
}
