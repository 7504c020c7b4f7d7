package spec

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// Limits of Cluster.Sources.
const (
	// MaxSources is how many projects are remembered, deleted ones included.
	MaxSources = 2 * MaxApps
	// MaxOrigins is how many repositories one project remembers, and how many folders.
	MaxOrigins = 8

	maxSourceText = 4096
)

// NoFile is Source.File of a project that has no app file.
const NoFile = "-"

// Source is what the cluster recognizes a project's folder by. It outlasts the project, as its shared files do.
type Source struct {
	// Origins are the repositories and folders that it was deployed from, the latest last.
	Origins Origins `json:"origins,omitempty"`
	// Package is the name in its package.json.
	Package string `json:"package,omitempty"`
	// File is the name of its app file; empty for one of the usual names, NoFile for none.
	File string `json:"file,omitempty"`
	// Stage is the stage of which it is the copy.
	Stage string `json:"stage,omitempty"`
	// MainApp is the app whose name also stands for the whole project.
	MainApp string `json:"main_app,omitempty"`
}

// Equal reports whether two sources say the same.
func (s Source) Equal(o Source) bool {
	return slices.Equal(s.Origins, o.Origins) && s.Package == o.Package && s.File == o.File && s.Stage == o.Stage && s.MainApp == o.MainApp
}

// Validate reports why a source cannot be stored.
func (s Source) Validate() error {
	if len(s.Origins) > 2*MaxOrigins {
		return fmt.Errorf("origins: %d, at most %d are allowed", len(s.Origins), 2*MaxOrigins)
	}
	for _, text := range append([]string{s.Package, s.File, s.Stage, s.MainApp}, s.Origins...) {
		if len(text) > maxSourceText || !passable(text) {
			return errors.New("source: a name is too long, holds a zero byte or is not UTF-8")
		}
	}
	return nil
}

// Origins name where code comes from: a repository like github.com/team/shop, or a folder by its absolute path.
type Origins []string

func isFolder(origin string) bool { return strings.HasPrefix(origin, "/") }

// With returns the origins with more of them, and without the oldest beyond MaxOrigins of each kind.
func (o Origins) With(more ...string) Origins {
	all := slices.Clone(o)
	for _, origin := range more {
		if origin != "" && !slices.Contains(all, origin) {
			all = append(all, origin)
		}
	}
	repositories, folders := all.Repositories(), all.Folders()
	return slices.Concat(repositories[max(len(repositories)-MaxOrigins, 0):], folders[max(len(folders)-MaxOrigins, 0):])
}

// Repositories returns the origins that are repositories.
func (o Origins) Repositories() Origins { return slices.DeleteFunc(slices.Clone(o), isFolder) }

// Folders returns the origins that are folders.
func (o Origins) Folders() Origins {
	return slices.DeleteFunc(slices.Clone(o), func(origin string) bool { return !isFolder(origin) })
}

// Shares reports whether two lists have an origin in common. A repository's host does not count, because ssh lets users give it any name.
func (o Origins) Shares(other Origins) bool { return o.matches(other, trimHost) }

func trimHost(origin string) string {
	if isFolder(origin) {
		return origin
	}
	_, name, _ := strings.Cut(strings.ToLower(strings.TrimSuffix(origin, "/")), "/")
	if port, rest, _ := strings.Cut(name, "/"); strings.Trim(port, "0123456789") == "" && rest != "" {
		return rest
	}
	return cmp.Or(name, origin)
}

// mayBeFork compares all of two paths but the owner, because an origin can end in a subfolder such as apps/web. One of the two may
// have further groups in front.
func mayBeFork(a, b string) bool {
	a, b = trimHost(a), trimHost(b)
	endsLike := func(x, y string) bool { return strings.HasSuffix("/"+x, "/"+y[strings.IndexByte(y, '/')+1:]) }
	return endsLike(a, b) || endsLike(b, a)
}

// SharesName reports whether two lists have origins with the same last name, as a fork or a fresh clone has.
func (o Origins) SharesName(other Origins) bool {
	return o.matches(other, func(origin string) string { return strings.ToLower(path.Base(origin)) })
}

// IsOtherRepository reports whether both lists have repositories, and those have different names.
func (o Origins) IsOtherRepository(other Origins) bool {
	mine, theirs := o.Repositories(), other.Repositories()
	return len(mine) > 0 && len(theirs) > 0 && !slices.ContainsFunc(mine, func(a string) bool {
		return slices.ContainsFunc(theirs, func(b string) bool { return mayBeFork(a, b) })
	})
}

func (o Origins) matches(other Origins, key func(string) string) bool {
	return slices.ContainsFunc(o, func(a string) bool {
		return slices.ContainsFunc(other, func(b string) bool { return key(a) == key(b) })
	})
}

// Latest returns the newest repository, or else the newest folder.
func (o Origins) Latest() string {
	all := slices.Concat([]string{""}, o.Folders(), o.Repositories())
	return all[len(all)-1]
}

// ValidateProject reports why a user cannot give a project a name.
func ValidateProject(name string) error {
	if err := ValidateName(name); err != nil || strings.Contains(name, "/") {
		return fmt.Errorf("%q cannot name a project; give a name like shop, without a slash", clip(name))
	}
	return nil
}

// QualifiedName is what an app is called in the cluster if another project has an app of its name.
func QualifiedName(project, app string) string { return project + "/" + app }

// ShortName is the name that an app of the cluster has in its project's app file.
func ShortName(project, app string) string {
	if project == "" {
		return app
	}
	return strings.TrimPrefix(app, project+"/")
}

// AnswersTo reports whether a word means an app of a project: its name, its short name, or its qualified name.
func AnswersTo(project, app, word string) bool {
	short := ShortName(project, app)
	return word == app || word == short || project != "" && word == QualifiedName(project, short)
}
