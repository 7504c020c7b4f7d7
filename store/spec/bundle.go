package spec

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Bundle identifies the packed files of a release. It is empty for an app that runs from files already at the same path on each server.
type Bundle struct {
	// Name is the hexadecimal SHA-256 by which servers fetch the release's files from each other.
	Name string `json:"name,omitempty"`
	// Project names the deployed folder. Apps with the same value share the contents of SharedPaths.
	Project string `json:"project,omitempty"`
	// SharedPaths are the files and folders that persist across releases, separately on each server.
	SharedPaths []string `json:"shared_paths,omitempty"`
	// Files is the number of files, and Bytes their size.
	Files int   `json:"files,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
	// Revision is the repository's revision, and By the deploying user; empty if unknown.
	Revision string `json:"revision,omitempty"`
	By       string `json:"by,omitempty"`
	// Build is the command that ran before the files were packed.
	Build string `json:"build,omitempty"`
}

// Placeholder path prefixes, which each server replaces with its own folders.
const (
	// InRelease is the folder of a release's files.
	InRelease = "/@release"
	// InShared is the folder of a project's files that belong to no release.
	InShared = "/@shared"
)

// Folders of a release that a build on a server adds.
const (
	// ToolsFolder has the package manager or runtime that workers need.
	ToolsFolder = ".meshnode-tools"
	// NodeFolder has the Node.js version that the project requires.
	NodeFolder = ToolsFolder + "/node"
)

// MaxShared is the maximum number of Bundle.SharedPaths.
const MaxShared = 64

var (
	bundleName     = regexp.MustCompile(`^[0-9a-f]{64}$`)
	bundleRevision = regexp.MustCompile(`^[!-~]{1,80}$`)
)

// IsZero reports whether there is no bundle, so that the app runs from files already on the servers.
func (b Bundle) IsZero() bool { return b.Name == "" }

func (b Bundle) clone() Bundle {
	b.SharedPaths = slices.Clone(b.SharedPaths)
	return b
}

// WithSharedPaths adds a newer bundle's shared paths to b, replacing any that overlap, so that a rollback keeps the files written since.
func (b Bundle) WithSharedPaths(newer Bundle) Bundle {
	if b.IsZero() || newer.Project != b.Project {
		return b
	}
	b = b.clone()
	b.SharedPaths = slices.DeleteFunc(b.SharedPaths, func(old string) bool {
		return slices.ContainsFunc(newer.SharedPaths, func(p string) bool { return p != old && (Within(p, old) || Within(old, p)) })
	})
	for _, p := range newer.SharedPaths {
		if !slices.Contains(b.SharedPaths, p) {
			b.SharedPaths = append(b.SharedPaths, p)
		}
	}
	b.SharedPaths = b.SharedPaths[:min(len(b.SharedPaths), MaxShared)]
	return b
}

// processFields returns only the fields that affect a running process.
func (b Bundle) processFields() Bundle {
	return Bundle{Name: b.Name, Project: b.Project, SharedPaths: b.SharedPaths}
}

func (b Bundle) validate(dir string) error {
	if b.IsZero() {
		if Within(dir, InRelease) {
			return errors.New("dir: refers to a bundle, but the app has none")
		}
		return nil
	}
	problems := []error{
		matches("bundle.name", b.Name, bundleName.MatchString, "is not a valid bundle name"),
		matches("bundle.revision", b.Revision, bundleRevision.MatchString, "is not a valid revision"),
		ValidateName(b.Project),
	}
	if len(b.SharedPaths) > MaxShared {
		problems = append(problems, fmt.Errorf("shared_paths: %d of them, at most %d are allowed", len(b.SharedPaths), MaxShared))
	}
	for i, p := range b.SharedPaths {
		if err := ValidateShared(p); err != nil {
			problems = append(problems, fmt.Errorf("shared_paths: %w", err))
		}
		for _, other := range b.SharedPaths[:i] {
			if Within(p, other) || Within(other, p) {
				problems = append(problems, fmt.Errorf("shared_paths: %s and %s: one is in the other", clip(other), clip(p)))
			}
		}
	}
	if !passable(b.By) || !passable(b.Build) {
		problems = append(problems, errors.New("bundle: holds a zero byte or is not UTF-8"))
	}
	return errors.Join(problems...)
}

// ValidateShared checks that p is a valid shared path: clean, relative and inside the project's folder.
func ValidateShared(p string) error {
	if p == "" ||
		p == "." ||
		path.IsAbs(p) ||
		path.Clean(p) != p ||
		p == ".." ||
		strings.HasPrefix(p, "../") ||
		!passable(p) {
		return fmt.Errorf("%q is not a path below the project's folder, like uploads or data/app.db", clip(p))
	}
	return nil
}

// LooksLikeFile guesses whether a shared path that does not exist yet is a file, from its extension.
func LooksLikeFile(p string) bool {
	return path.Ext(strings.TrimPrefix(path.Base(p), ".")) != "" || IsEnvFile(p)
}

// EnvFileVariable names a file whose variables a worker gets, unless the app sets them itself.
const EnvFileVariable = "MESHNODE_ENV_FILE"

// IsEnvFile reports whether p names a .env file, which apps only read.
func IsEnvFile(p string) bool { return strings.HasPrefix(path.Base(p), ".env") }

// Within reports whether p is dir or is inside dir.
func Within(p, dir string) bool { return p == dir || strings.HasPrefix(p, dir+"/") }

// MovePaths returns a copy of the app with its paths moved from one folder to another, even inside arguments like --config=/srv/x.json.
func (a App) MovePaths(from, to string) App {
	a = a.Clone()
	move := func(s string) string { return MovePaths(s, from, to) }
	a.Dir, a.Service.Serves = move(a.Dir), move(a.Service.Serves)
	for _, list := range [][]string{a.Command, a.Restart.Watch} {
		for i := range list {
			list[i] = move(list[i])
		}
	}
	for _, all := range []map[string]string{a.Env, a.Process.SecretEnv} {
		for _, name := range slices.Sorted(maps.Keys(all)) {
			all[name] = move(all[name])
		}
	}
	a.Logs.Out, a.Logs.Err, a.Logs.Both = move(a.Logs.Out), move(a.Logs.Err), move(a.Logs.Both)
	a.Web = a.Web.MapPaths(move)
	return a
}

// MovePaths replaces the folder from with the folder to wherever it starts a path in text.
func MovePaths(text, from, to string) string {
	const nameChars = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-~"
	var out strings.Builder
	for {
		i := strings.Index(text, from)
		if i < 0 {
			return out.String() + text
		}
		end := i + len(from)
		startsPath := i == 0 || !strings.ContainsRune(nameChars+"/", rune(text[i-1]))
		endsSegment := end == len(text) || !strings.ContainsRune(nameChars, rune(text[end]))
		out.WriteString(text[:i])
		if startsPath && endsSegment {
			out.WriteString(to)
		} else {
			out.WriteString(from)
		}
		text = text[end:]
	}
}
