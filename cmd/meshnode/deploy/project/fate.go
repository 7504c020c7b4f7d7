package project

import (
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/secrets"
	"meshnode/node/portable/secrets/secretfile"
	"meshnode/store/spec"
)

// MaxSettingBytes is the size of the largest file that can be a setting.
const MaxSettingBytes = 64 << 10

// fate is what a deploy does with a file outside the commit.
type fate int

const (
	stays fate = iota
	isSetting
	isSent
	isSentAsIs
)

// chooseFate has the rules. ignored is what git ignores the file as; it is empty for a file that git merely does not track.
func (s *selector) chooseFate(entry bundle.Entry, ignored string) fate {
	name, naming := entry.Path, s.findNaming(entry)
	isEnv := isEnvFile(name) && (ignored == "" || ignored == name)
	isShared := s.isShared(name, s.Shared) // the servers keep their own copy
	switch {
	case s.Stage == "" && slices.Contains(s.Stored, name):
		return isSetting
	case isEnv &&
		!isShared &&
		(naming != bundle.Unnamed || s.takesEnvFile(name)):
		return isSetting
	case isEnv && !isShared:
		return stays
	case s.isOutput(name), s.Written[name], s.isInstalled(name) && ignored == name:
		return isSent
	case naming == bundle.NamedItself && !isShared && s.mayBeSetting(name):
		return isSetting
	case naming != bundle.Unnamed, ignored == "" && s.IsAsIs && s.Stage == "":
		return isSent
	case s.takesAll(name, ignored != name) && (isShared || !s.isDatabase(name)):
		return isSentAsIs
	}
	return stays
}

// findNaming gives a stage only what -shared-env names, because the "!" lines name the files of production.
func (s *selector) findNaming(entry bundle.Entry) bundle.Naming {
	if s.Stage == "" {
		return entry.Naming
	}
	naming := bundle.Unnamed
	for _, shared := range s.SharedEnv {
		if shared == entry.Path && !entry.IsDir {
			return bundle.NamedItself
		}
		if spec.Within(entry.Path, path.Clean(shared)) {
			naming = bundle.NamedWithFolder
		}
	}
	return naming
}

// takesAll reports whether a path goes with a folder that is sent as it is. A server that builds needs none of the ignored folders.
func (s *selector) takesAll(name string, isInFolder bool) bool {
	return s.IsAsIs &&
		s.Stage == "" &&
		(!isInFolder || !s.ServerBuilds || s.isShared(name, s.Shared))
}

// takesEnvFile reports whether an env file becomes a setting without being named.
func (s *selector) takesEnvFile(name string) bool {
	switch {
	case s.Stage != "":
		return path.Base(name) == ".env."+s.Stage
	case s.IsAsIs:
		return (s.IsFirst || s.IsCI) && slices.ContainsFunc(s.Apps, func(app spec.App) bool { return loadsEnvFile(app, name) })
	}
	return s.IsFirst && path.Base(name) == ".env" && slices.Contains(s.appFolders, path.Dir(name))
}

func loadsEnvFile(app spec.App, name string) bool {
	manifest, _ := ReadManifest(app.Dir) // package.json is optional
	words := strings.Fields(strings.Join(app.Command, " ") + " " + manifest.Scripts["start"])
	isInCommand := slices.ContainsFunc(words, func(word string) bool { return strings.HasSuffix(word, path.Base(name)) })
	isUsual := secrets.IsEnvFile(name, nil) && path.Ext(name) != ".local"
	return isInCommand || isUsual || path.Base(name) == ".env."+app.Env["NODE_ENV"]
}

// listOutputs returns what the apps run or serve. If git ignores such a path, it has been built by something that deploy may not know.
func (s *selector) listOutputs() (outputs []string) {
	entries := s.ListEntryPoints()
	for _, app := range s.Apps {
		app.Web.MapPaths(func(name string) string {
			if appfile.IsWithin(s.Root, name) {
				entries = append(entries, name)
			}
			return name
		})
	}

	for i, name := range s.relativePaths(entries) {
		ignored := s.findIgnored(name)
		isScript := stat.IsRegular(entries[i])
		switch {
		case name == ".":
		case isScript && ignored != "": // it may load the files beside it
			outputs = append(outputs, ignored)
		case !isScript && ignored != "" && s.isSite(name):
			outputs = append(outputs, name)
		case s.isListed(name + "/index.html"):
			outputs = append(outputs, name+"/index.html")
		}
	}
	return outputs
}

// isSite tells a served folder that was built from one that the app fills, such as with uploads.
func (s *selector) isSite(name string) bool {
	hasUsualName := hasOutputName(path.Base(s.findIgnored(name)))
	return hasUsualName || s.IsStatic() || stat.IsRegular(filepath.Join(s.Root, name, "index.html"))
}

func hasOutputName(base string) bool {
	return outputDirRE.MatchString(base) || ignoredOutputRE.MatchString(base)
}

func (s *selector) isOutput(name string) bool {
	return slices.ContainsFunc(s.outputs, func(output string) bool { return spec.Within(name, output) })
}

// isOutputFolder reports whether a build on this machine has made a folder. An incremental one writes only some of its files.
func (s *selector) isOutputFolder(name string) bool {
	isBuilt := s.Written[name+"/"] || (s.IsAsIs && !s.ServerBuilds)
	return hasOutputName(path.Base(name)) && isBuilt && s.findIgnored(name) == name
}

// mayBeSetting is false for what has to be in the release itself: a large file, a program, a database, and what a site serves.
func (s *selector) mayBeSetting(name string) bool {
	full := filepath.Join(s.Root, name)
	info, err := os.Stat(full)
	if err != nil || info.Size() > MaxSettingBytes || strings.Contains(name, "=") {
		return false
	}

	isInRoot := slices.ContainsFunc(s.Apps, func(app spec.App) bool {
		root := app.Web.Root
		if app.IsFileServer() {
			root = app.Command[len(app.Command)-1]
		}
		return root != "" && appfile.IsWithin(root, full)
	})
	isServed := secretfile.MayServe(name) && (isInRoot || strings.Contains("/"+name, "/public/"))
	return !isServed &&
		!s.isDatabase(name) &&
		!beginsWith(full, "#!") &&
		!beginsWith(full, "\x7fELF")
}

var journalSuffixRE = regexp.MustCompile(`-(wal|shm|journal)$`)

func (s *selector) isDatabase(name string) bool {
	return beginsWith(filepath.Join(s.Root, journalSuffixRE.ReplaceAllString(name, "")), "SQLite format 3\x00")
}

func beginsWith(name, prefix string) bool { return string(readStart(name, len(prefix))) == prefix }

func readStart(name string, size int) []byte {
	if !stat.IsRegular(name) {
		return nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()

	start, _ := io.ReadAll(io.LimitReader(file, int64(size))) // packing reports what cannot be read
	return start
}
