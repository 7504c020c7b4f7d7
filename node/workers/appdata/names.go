package appdata

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

const (
	// Folders that a tool, a framework or the app can fill again.
	disposableFolders = `node_modules .git .meshnode-tools venv .venv __pycache__ log logs .logs pids lost+found .nyc_output
		.nuxt .svelte-kit .astro .vite .turbo .angular .swc .react-router .npm .yarn .pnpm-store pnpm .bun .deno .node-gyp .pm2 .pki .bundle
		configstore nextjs-nodejs checkpoint-nodejs chromium google-chrome google-chrome-for-testing`
	disposableFiles = `core nohup.out .gitkeep .keep .gitignore .ds_store .npmrc .yarnrc .nuxtrc .bashrc .bash_logout .profile .lesshst
		.viminfo .wget-hsts .eslintcache`
	// Files that apps and tools generate at each start.
	generatedFiles = `package.json package-lock.json pnpm-lock.yaml tsconfig.json index.html manifest.json asset-manifest.json robots.txt
		sitemap.xml swagger.json swagger-output.json swagger-spec.json openapi.json openapi.yaml schema.gql schema.graphql`
	codeExtensions = `.js .cjs .mjs .jsx .ts .cts .mts .tsx .map .css .vue .svelte .py .pyc .rb .php .go .class .node .wasm .tsbuildinfo
		.webmanifest`

	outputFolders = "dist build out lib target _site standalone generated __generated__ compiled .output .build .generated"
	publicFolders = "public static www wwwroot htdocs assets"
	tempFolders   = "tmp .tmp temp .temp"
	dataFolders   = "data .data db database storage store content sessions"
)

var (
	cacheRE = regexp.MustCompile(`(^|[-_.])caches?($|[-_.])`)
	// Logs and their rotations; locks; diagnostics of Node.js; and the half-saved files of write-file-atomic and NeDB.
	disposableRE = regexp.MustCompile(`\.log([-.][-.\d]+)?(\.gz)?$|\.(pid|lock|tmp|temp|swp|heapsnapshot|cpuprofile)$|^core\.\d+$|` +
		`^report\.\d{8}\.\d{6}\.|^\.\w+_history$|^\.[0-9a-f]+-audit\.json$|\.json\.\d{6,10}$|~$`)
)

func isOneOf(name, list string) bool {
	for word := range strings.FieldsSeq(list) {
		if strings.EqualFold(word, name) {
			return true
		}
	}
	return false
}

func isCache(name string) bool { return cacheRE.MatchString(strings.ToLower(name)) }

func isDisposableFolder(rel string) bool {
	name := path.Base(rel)
	isNextOutput := path.Base(path.Dir(rel)) == ".next" && name != "standalone" // a server runs in that one
	isListed := isOneOf(name, disposableFolders) || isOneOf(rel, "vendor coverage")
	return isListed || isCache(name) || isNextOutput
}

func isDisposableFile(rel string) bool {
	name := path.Base(rel)
	if isOneOf(name, disposableFiles) || isCache(name) || disposableRE.MatchString(name) {
		return true
	}
	return path.Base(path.Dir(rel)) == ".next"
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

func isBelowOneOf(rel, folders string) bool {
	return slices.ContainsFunc(strings.Split(path.Dir(rel), "/"), func(name string) bool { return isOneOf(name, folders) })
}

// IsCode reports whether a file is a program or a page, which works only with the rest of its release.
func IsCode(rel string) bool { return isOneOf(path.Ext(rel), codeExtensions+" .html .htm") }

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

// isInstalled reports whether a file belongs to the packages, which are most of a release and are never scanned.
func isInstalled(rel string) bool {
	return strings.Contains("/"+rel, "/node_modules/") || spec.Within(rel, spec.ToolsFolder)
}

// IsDisposable reports whether a path is named like a cache, logs or temporary files.
func IsDisposable(rel string) bool { return isDisposableFolder(rel) || isDisposableFile(rel) }
