package datascan

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// These are left behind. No app would choose such a name for its own files.
const (
	packageFolders = `node_modules .git .meshnode-tools .venv __pycache__ lost+found .npm .yarn .pnpm-store .bun .deno .node-gyp .bundle`
	// Output and caches of frameworks and their tools.
	frameworkFolders = `.cache .nuxt .svelte-kit .astro .vite .turbo .angular .swc .react-router .parcel-cache .nyc_output`
	// What tools make in a user's home.
	homeToolNames = `pnpm .pm2 .pki configstore nextjs-nodejs checkpoint-nodejs chromium google-chrome google-chrome-for-testing ` +
		toolFiles
)

// These are kept in any case, so a wrong name loses nothing.
const (
	logFolders  = "log logs .logs"
	tempFolders = "tmp .tmp temp .temp"
	toolFiles   = `.gitkeep .keep .gitignore .ds_store .npmrc .yarnrc .nuxtrc .bashrc .bash_logout .profile .lesshst .viminfo .wget-hsts
		.eslintcache`
	dataFolders   = "data .data db database storage store content sessions"
	publicFolders = "public static www wwwroot htdocs assets"
)

// These are code, which is left behind if a build or the app's start has written it.
const (
	programExtensions = ".js .cjs .mjs .jsx .ts .cts .mts .tsx .vue .svelte .py .pyc .rb .php .go .class .node .wasm .tsbuildinfo"
	assetExtensions   = ".css .map .webmanifest"
	sourceExtensions  = ".ts .tsx .jsx .coffee " + styleSources
	styleSources      = ".scss .sass .less .styl"
	manifestFiles     = "package.json package-lock.json pnpm-lock.yaml tsconfig.json"
	generatedFiles    = `index.html manifest.json asset-manifest.json robots.txt sitemap.xml swagger.json swagger-output.json
		swagger-spec.json openapi.json openapi.yaml schema.gql schema.graphql`
	outputFolders = "dist build out lib target _site standalone generated __generated__ compiled .output .build .generated"
)

const databaseExtensions = ".db .db3 .sqlite .sqlite3"

var (
	cacheRE = regexp.MustCompile(`(^|[-_.])caches?($|[-_.])`)
	// Logs and their rotations, and diagnostics of Node.js.
	logRE = regexp.MustCompile(`\.log([-.][-.\d]+)?(\.gz)?$|\.(heapsnapshot|cpuprofile)$|^core(\.\d+)?$|^nohup\.out$|` +
		`^report\.\d{8}\.\d{6}\.|^\.\w+_history$|^\.[0-9a-f]+-audit\.json$`)
	// The half-saved files of editors, lowdb, write-file-atomic and NeDB.
	halfSavedRE = regexp.MustCompile(`\.(tmp|temp|swp)$|~$|(\.json)\.\d{6,10}$`)
)

func isOneOf(name, list string) bool {
	for word := range strings.FieldsSeq(list) {
		if strings.EqualFold(word, name) {
			return true
		}
	}
	return false
}

func isBelowOneOf(rel, folders string) bool {
	return slices.ContainsFunc(strings.Split(path.Dir(rel), "/"), func(name string) bool { return isOneOf(name, folders) })
}

func isCache(name string) bool { return cacheRE.MatchString(strings.ToLower(name)) }

func isLock(name string) bool { return isOneOf(path.Ext(name), ".pid .lock") }

// isFrameworkOutput reports whether a file or folder is one that Next.js makes again. A server runs in its standalone folder.
func isFrameworkOutput(rel string) bool {
	return path.Base(path.Dir(rel)) == ".next" && path.Base(rel) != "standalone"
}

func isLocalFile(name string) bool {
	return isOneOf(name, toolFiles) ||
		isCache(name) ||
		logRE.MatchString(name) ||
		halfSavedRE.MatchString(name)
}

func isUploadFolder(name string) bool {
	return strings.Contains(strings.ToLower(name), "upload") || isOneOf(name, "attachments avatars files media")
}

// HoldsUploads reports whether a path is a folder for uploads, or is inside one.
func HoldsUploads(rel string) bool {
	return slices.ContainsFunc(strings.Split(rel, "/"), isUploadFolder)
}

// IsInOutput reports whether a path is inside a folder that a build may empty.
func IsInOutput(rel string) bool { return isBelowOneOf(rel, outputFolders) }

// IsCode reports whether a file is a program, a style or a page, which works only with the rest of its release.
func IsCode(rel string) bool {
	return isOneOf(path.Ext(rel), programExtensions+" "+assetExtensions+" .html .htm")
}

// IsProgram reports whether a deployed file is run by the server, as opposed to being sent to visitors.
func IsProgram(rel string) bool { return classifyDeployed(rel) == programs && !HoldsUploads(rel) }

// TrimJournal returns the SQLite database that a journal belongs to. Other names stay as they are.
func TrimJournal(name string) string {
	for _, suffix := range []string{"-wal", "-shm", "-journal"} {
		if strings.HasSuffix(name, suffix) && path.Base(name) != suffix {
			return strings.TrimSuffix(name, suffix)
		}
	}
	return name
}

// IsDatabaseFolder reports whether a folder is one database, whose files must never be mixed with another's. has tells its entries.
func IsDatabaseFolder(has func(name string) bool) bool {
	isLevelDB := has("CURRENT") && has("LOCK")
	return isLevelDB || slices.ContainsFunc([]string{"PG_VERSION", "data.mdb", "WiredTiger"}, has)
}

// IsInstalled reports whether a file belongs to the packages, which are most of a release.
func IsInstalled(rel string) bool {
	return strings.Contains("/"+rel, "/node_modules/") || spec.Within(rel, spec.ToolsFolder)
}

// IsCache reports whether a path is named like a cache, or lies in one.
func IsCache(rel string) bool { return slices.ContainsFunc(strings.Split(rel, "/"), isCache) }

// IsTemporary reports whether a file is named like one that the app will rename once it is whole.
func IsTemporary(rel string) bool {
	return halfSavedRE.MatchString(rel) || isBelowOneOf(rel, tempFolders)
}

// IsNamedLocal reports whether a path is named like logs, a cache, a lock or packages.
func IsNamedLocal(rel string) bool {
	name := path.Base(rel)
	isFolder := isOneOf(name, logFolders+" pids "+packageFolders+" "+frameworkFolders)
	return isFolder ||
		isLocalFile(name) ||
		isLock(name) ||
		isFrameworkOutput(rel)
}
