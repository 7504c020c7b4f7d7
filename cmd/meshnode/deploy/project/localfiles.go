package project

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

var (
	envFileRE      = regexp.MustCompile(`^\.env(rc|[.-].+)?$|\.env$`)
	exampleRE      = regexp.MustCompile(`example|sample|template|\.(dist|defaults|schema|vault|[cm]?[jt]s|json|ya?ml)$`)
	laptopEnvRE    = regexp.MustCompile(`^\.envrc$|(?:^|[.-])(local|development|dev|test|testing|bak|backup|old)(?:[.-]|$)`)
	databaseFileRE = regexp.MustCompile(`(\.(db|sqlite3?|duckdb)(-wal|-shm|-journal)?|\.(rdb|dump)|(^|/)(db|database)\.json)$`)
	localFileRE    = regexp.MustCompile(`\.sql(\.gz)?$|(^|/)config/local[^/]*\.(json5?|ya?ml|js)$`)
	uploadFolderRE = regexp.MustCompile(`(^|/)(uploads?|attachments)/`)
	dataFolderRE   = regexp.MustCompile(`(^|/)(\.?data|db|databases?|storage|sessions|backups?|dumps?|pgdata|media)/`)
	// outputFolderRE matches packages, and the folders into which builds write.
	outputFolderRE = regexp.MustCompile(`(^|/)(node_modules|vendor|\.?venv|site-packages|\.yarn|dist|build|out|target|_site|` +
		`public|static|src|generated|\.next|\.nuxt|\.output|\.svelte-kit)/`)
	codeFileRE = regexp.MustCompile(`\.([cm]?[jt]sx?|map|node|wasm|py|rb|php|css|prisma)$`)
)

// Untracked are the files of a project that a fresh clone would lack. Paths are relative to Project.Root.
type Untracked struct {
	project *Project
	shared  []string
	ignored map[string]bool // as git lists them: a folder ends with a slash
	envs    map[string]bool // env files, also outside a repository; true if production needs it
}

// ListUntracked asks git about the project's folder. shared lists shared paths in addition to the apps' own.
func (p *Project) ListUntracked(ctx context.Context, environ, shared []string, stage string) Untracked {
	u := Untracked{project: p, shared: shared, ignored: make(map[string]bool), envs: make(map[string]bool)}
	var candidates []string
	for _, entry := range listIgnored(ctx, p.Root, environ) {
		u.ignored[entry] = true
		candidates = append(candidates, entry)
	}
	for _, dir := range append(p.listAppFolders(), p.Root) {
		entries, _ := os.ReadDir(dir) // packing reports a folder that cannot be read
		for _, entry := range entries {
			candidates = append(candidates, p.relativePaths([]string{filepath.Join(dir, entry.Name())})...)
		}
	}
	candidates = slices.DeleteFunc(candidates, func(name string) bool {
		return !envFileRE.MatchString(path.Base(name)) || exampleRE.MatchString(path.Base(name)) || strings.Contains(name, "=")
	})
	if len(candidates) == 0 {
		return u
	}
	args := append([]string{"--literal-pathspecs", "ls-files", "-z", "--"}, candidates...)
	tracked := strings.Split(string(runGit(ctx, p.Root, environ, nil, args...)), "\x00")
	for _, name := range candidates {
		if !slices.Contains(tracked, name) && !p.isShared(name, shared) {
			u.envs[name] = p.needsEnvFile(path.Base(name), stage)
		}
	}
	return u
}

// needsEnvFile is false for a file that is named for development, unless a command, the stage or NODE_ENV asks for it.
func (p *Project) needsEnvFile(base, stage string) bool {
	if !laptopEnvRE.MatchString(base) || base == ".env."+stage {
		return true
	}
	return slices.ContainsFunc(p.Apps, func(app spec.App) bool {
		manifest, _ := ReadManifest(app.Dir) // package.json is optional
		words := strings.Fields(strings.Join(app.Command, " ") + " " + manifest.Scripts["start"])
		return base == ".env."+app.Env["NODE_ENV"] ||
			slices.ContainsFunc(words, func(word string) bool { return strings.HasSuffix(word, base) })
	})
}

// IsEnvFile reports whether a file has variables that are not in the repository.
func (u Untracked) IsEnvFile(name string) bool {
	_, isEnvFile := u.envs[name]
	return isEnvFile
}

// IsLocal reports whether a file is only for this machine: an env file for development, or ignored data. In doubt it is build output.
func (u Untracked) IsLocal(name string) bool {
	if isNeeded, isEnvFile := u.envs[name]; isEnvFile {
		return !isNeeded
	}
	entry := u.FindEntry(name)
	if !u.ignored[entry] {
		return false
	}
	isCode := codeFileRE.MatchString(name) && (entry == name || outputFolderRE.MatchString(name)) // a module may be called uploads
	isData := (uploadFolderRE.MatchString(entry) && !isCode) || databaseFileRE.MatchString(entry)
	if !isData && !outputFolderRE.MatchString(name) {
		isData = databaseFileRE.MatchString(name) || localFileRE.MatchString(entry) ||
			(dataFolderRE.MatchString(entry) && !codeFileRE.MatchString(name))
	}
	return isData && !u.project.isShared(name, u.shared)
}

// FindEntry returns the ignored folder that has a file, or else the file.
func (u Untracked) FindEntry(name string) string {
	for i, c := range name {
		if c == '/' && u.ignored[name[:i+1]] {
			return name[:i+1]
		}
	}
	return name
}
