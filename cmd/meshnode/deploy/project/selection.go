package project

import (
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"meshnode/node/host/stat"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

// FileRules is what a deploy knows that decides about the files outside the commit. Paths are relative to Project.Root.
type FileRules struct {
	Environ []string
	Shared  []string // shared paths in addition to the apps' own

	IsBuilt      bool            // somebody has built the folder on purpose
	ServerBuilds bool            // so no output is sent
	Written      map[string]bool // what a build on this machine has written

	Stage     string
	SharedEnv []string // what the stage may have in common with production

	Stored        []string // the files that the apps have as settings
	IsFirst, IsCI bool     // of the deploy
}

// Selection sorts the files that the commit lacks. What it does not list is part of the release.
type Selection struct {
	Staying  []string // on this machine; a folder ends with a slash
	Settings []string // stored like secrets
	Sent     []string // ignored, and sent only because the folder is taken as it is
	IsAsIs   bool
	// Copies has the entries of Staying that a build has copied into its output, by the copy.
	Copies map[string]string

	local        map[string]bool // Staying
	committed    map[string]bool // of FileRules.Stored
	keepsFolders bool
}

// IsLocal reports whether packing leaves a path out. A folder that stays is sent empty, because an app may write into it.
func (s Selection) IsLocal(name string) bool {
	return s.local[name] ||
		s.local[path.Dir(name)+"/"] ||
		(s.local[name+"/"] && !s.keepsFolders)
}

// IsCommitted reports whether a stored file has become part of the commit.
func (s Selection) IsCommitted(name string) bool { return s.committed[name] }

// ListStayingEnvFiles returns the env files among Staying.
func (s Selection) ListStayingEnvFiles() []string {
	return slices.DeleteFunc(slices.Clone(s.Staying), func(name string) bool { return strings.HasSuffix(name, "/") || !isEnvFile(name) })
}

// FindUnexplained returns something that stays although the install or the build may have written it, or "". Of a folder that has been
// built on purpose, only scripts, styles and pages count.
func (s Selection) FindUnexplained() string {
	for _, name := range s.Staying {
		if !isEnvFile(name) && (!s.IsAsIs || ignoredOutputRE.MatchString(path.Base(name))) {
			return name
		}
	}
	return ""
}

// selector walks a project's folder. Only what git ignores, and untracked env files, need a decision.
type selector struct {
	*Project
	FileRules
	Selection

	hasGit     bool
	ignored    map[string]bool // as git lists them
	appFolders []string
	outputs    []string        // what the apps run or serve
	visited    map[string]bool // of the ignored entries
	used       map[string]bool // folders of which something is sent
}

// Select decides about each file outside the commit. In doubt it stays.
func (p *Project) Select(ctx context.Context, rules FileRules) (Selection, error) {
	s := &selector{Project: p, FileRules: rules, ignored: make(map[string]bool), used: make(map[string]bool)}
	s.local, s.committed = make(map[string]bool), make(map[string]bool)
	s.Copies, s.visited = make(map[string]string), make(map[string]bool)
	s.appFolders = append(p.relativePaths(p.ListSettingsFolders()), ".")
	s.keepsFolders = !rules.ServerBuilds

	err := s.askGit(ctx)
	if err != nil && !rules.IsBuilt {
		return Selection{}, err
	}
	s.IsAsIs = rules.IsBuilt || !s.hasGit
	if !rules.ServerBuilds {
		s.outputs = s.listOutputs()
	}
	for name := range rules.Written {
		s.markUsed(name)
	}

	err = bundle.Walk(p.Root, func(entry bundle.Entry) error {
		if s.isListed(entry.Path) || s.isListed(entry.Path+"/") {
			s.visited[entry.Path] = true
		}
		if entry.IsDir {
			return s.visitFolder(ctx, entry)
		}
		s.visitFile(ctx, entry)
		return nil
	})
	s.joinStaying()
	if !s.IsAsIs {
		s.findCopies()
	}
	return s.Selection, err
}

func (s *selector) askGit(ctx context.Context) (err error) {
	s.hasGit, err = git{s.Root, s.Environ}.hasSources(ctx)
	if !s.hasGit {
		return err
	}
	return s.addRepository(ctx, ".")
}

func (s *selector) addRepository(ctx context.Context, dir string) error {
	entries, err := git{filepath.Join(s.Root, dir), s.Environ}.listIgnored(ctx)
	for _, entry := range entries {
		s.ignored[norm.NFC.String(strings.TrimPrefix(dir+"/", "./")+entry)] = true
	}
	return err
}

// isListed compares composed letters, because git on macOS lists a name like that however the disk has it.
func (s *selector) isListed(entry string) bool { return s.ignored[norm.NFC.String(entry)] }

// findIgnored returns the outermost ignored folder that has a path, or the path if git ignores only that, or "".
func (s *selector) findIgnored(name string) string {
	for i, c := range name + "/" {
		if c == '/' && s.isListed(name[:i]+"/") {
			return name[:i]
		}
	}
	if s.isListed(name) {
		return name
	}
	return ""
}

func (s *selector) visitFolder(ctx context.Context, entry bundle.Entry) error {
	name := entry.Path
	ignored := s.findIgnored(name)
	switch {
	case s.isInstalled(name) && (ignored == "" || ignored == name):
		return fs.SkipDir
	case ignored == "" && isRepository(filepath.Join(s.Root, name)) && git{s.Root, s.Environ}.isInstalled(ctx):
		err := s.addRepository(ctx, name)
		if s.IsBuilt {
			return nil
		}
		return err
	case ignored == "":
		return nil
	case s.findNaming(entry) != bundle.Unnamed, s.isOutput(name), s.isOutputFolder(name):
		s.markUsed(name)
		return fs.SkipDir
	case s.takesAll(name, true), s.mayHaveWanted(entry):
		return nil
	}
	s.Staying = append(s.Staying, name+"/")
	return fs.SkipDir
}

// mayHaveWanted spares the walk through a large folder of which nothing can be sent.
func (s *selector) mayHaveWanted(folder bundle.Entry) bool {
	isBelow := func(name string) bool { return spec.Within(name, folder.Path) }
	return folder.MayHaveNamed ||
		s.used[folder.Path] ||
		slices.ContainsFunc(slices.Concat(s.outputs, s.Stored, s.SharedEnv), isBelow)
}

func (s *selector) visitFile(ctx context.Context, entry bundle.Entry) {
	name := entry.Path
	ignored := s.findIgnored(name)
	isStored := slices.Contains(s.Stored, name)
	isLoose := isStored || (isEnvFile(name) && slices.Contains(s.appFolders, path.Dir(name)))
	if ignored == "" && (!isLoose || s.isTracked(ctx, name)) {
		s.committed[name] = isStored
		return
	}

	switch s.chooseFate(entry, ignored) {
	case stays:
		s.Staying = append(s.Staying, name)
		return
	case isSetting:
		s.Settings = append(s.Settings, name)
	case isSentAsIs:
		s.Sent = append(s.Sent, ignored)
	case isSent:
	}
	s.markUsed(name)
}

func (s *selector) isTracked(ctx context.Context, name string) bool {
	dir, file := filepath.Split(filepath.Join(s.Root, name))
	return len(runGit(ctx, dir, s.Environ, "--literal-pathspecs", "ls-files", "--", file)) > 0
}

func (s *selector) markUsed(name string) {
	for dir := path.Dir(name); dir != "." && !s.used[dir]; dir = path.Dir(dir) {
		s.used[dir] = true
	}
}

// joinStaying names an ignored folder in place of its files, if all of them stay.
func (s *selector) joinStaying() {
	for i, name := range s.Staying {
		for dir := path.Dir(strings.TrimSuffix(name, "/")); !s.used[dir] && dir != "." && s.findIgnored(dir) != ""; dir = path.Dir(dir) {
			s.Staying[i] = dir + "/"
		}
		s.local[s.Staying[i]] = true
	}
	s.Staying = slices.Compact(s.Staying)
	s.Sent = slices.Compact(s.Sent)
}

// isInstalled reports whether a package manager has written a file or folder.
func (s *selector) isInstalled(name string) bool {
	dir, base := path.Split(name)
	switch {
	case base == "node_modules", base == ".yarn", strings.HasPrefix(base, ".pnp."):
		return true
	case slices.Contains(lockFileNames(), base):
		return stat.IsRegular(filepath.Join(s.Root, dir, "package.json"))
	}
	_, err := os.Lstat(filepath.Join(s.Root, name, "pyvenv.cfg"))
	return err == nil
}
