package spec

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

const (
	// MaxSources is the maximum number of recorded projects, including deleted ones.
	MaxSources = 2 * MaxApps
	// MaxOrigins is the maximum number of repositories, and separately of folders, recorded per project.
	MaxOrigins = 8

	maxSourceText = 4096
)

// NoFile is the value of Source.File for a project that has no app file (configuration file).
const NoFile = "-"

// Source identifies the folder that a project is deployed from. It is kept after the project is deleted, as are the project's data files.
type Source struct {
	// Origins are the repositories and folders that it was deployed from, newest last.
	Origins Origins `json:"origins,omitempty"`
	// Package is the name in its package.json.
	Package string `json:"package,omitempty"`
	// File is the name of its app file; empty for one of the usual names, NoFile for none.
	File string `json:"file,omitempty"`
	// Stage is the stage name, if the project is a copy of another, such as staging.
	Stage string `json:"stage,omitempty"`
	// MainApp is the app whose name also stands for the whole project.
	MainApp string `json:"main_app,omitempty"`
}

// Equal reports whether two sources are identical.
func (s Source) Equal(o Source) bool {
	return slices.Equal(s.Origins, o.Origins) &&
		s.Package == o.Package &&
		s.File == o.File &&
		s.Stage == o.Stage &&
		s.MainApp == o.MainApp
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

// With returns the origins with more appended, at most MaxOrigins of each kind. The first stays, so that CI jobs with
// changing paths do not push out the folder that made the project.
func (o Origins) With(more ...string) Origins {
	all := slices.Clone(o)
	for _, origin := range more {
		if origin != "" && !slices.Contains(all, origin) {
			all = append(all, origin)
		}
	}
	return slices.Concat(all.Repositories().dropOldest(), all.Folders().dropOldest())
}

func (o Origins) dropOldest() Origins {
	if len(o) <= MaxOrigins {
		return o
	}
	return slices.Delete(o, 1, 1+len(o)-MaxOrigins)
}

// Repositories returns the origins that are repositories.
func (o Origins) Repositories() Origins { return slices.DeleteFunc(slices.Clone(o), isFolder) }

// Folders returns the origins that are folders.
func (o Origins) Folders() Origins {
	return slices.DeleteFunc(slices.Clone(o), func(origin string) bool { return !isFolder(origin) })
}

// Overlaps reports whether two lists have an origin in common. Repository hosts are ignored, because ssh lets users alias them.
func (o Origins) Overlaps(other Origins) bool { return o.overlapsBy(other, trimHostAndPort) }

func trimHostAndPort(origin string) string {
	if isFolder(origin) {
		return origin
	}
	_, name, _ := strings.Cut(strings.ToLower(strings.TrimSuffix(origin, "/")), "/")
	if port, rest, _ := strings.Cut(name, "/"); strings.Trim(port, "0123456789") == "" && rest != "" {
		return rest
	}
	return cmp.Or(name, origin)
}

// mayBeFork reports whether either repository path, without its owner, is a suffix of the other: team/shop matches me/shop. Comparing only
// the last element would not do, because an origin can end in a subfolder such as apps/web.
func mayBeFork(a, b string) bool {
	a, b = trimHostAndPort(a), trimHostAndPort(b)
	endsLike := func(x, y string) bool { return strings.HasSuffix("/"+x, "/"+y[strings.IndexByte(y, '/')+1:]) }
	return endsLike(a, b) || endsLike(b, a)
}

// SharesName reports whether two lists have origins with the same base name, as with a fork or a fresh clone.
func (o Origins) SharesName(other Origins) bool {
	return o.overlapsBy(other, func(origin string) string { return strings.ToLower(path.Base(origin)) })
}

// IsOtherRepository reports whether both lists contain repositories, and no pair could be the same repository or a fork.
func (o Origins) IsOtherRepository(other Origins) bool {
	mine, theirs := o.Repositories(), other.Repositories()
	return len(mine) > 0 && len(theirs) > 0 && !slices.ContainsFunc(mine, func(a string) bool {
		return slices.ContainsFunc(theirs, func(b string) bool { return mayBeFork(a, b) })
	})
}

func (o Origins) overlapsBy(other Origins, key func(string) string) bool {
	return slices.ContainsFunc(o, func(a string) bool {
		return slices.ContainsFunc(other, func(b string) bool { return key(a) == key(b) })
	})
}

// Latest returns the newest repository, or else the newest folder.
func (o Origins) Latest() string {
	all := slices.Concat([]string{""}, o.Folders(), o.Repositories())
	return all[len(all)-1]
}

// ValidateProject checks a project name given by a user.
func ValidateProject(name string) error {
	if err := ValidateName(name); err != nil || strings.Contains(name, "/") {
		return fmt.Errorf("%q cannot name a project; give a name like shop, without a slash", clip(name))
	}
	if IsPreviewID(name) {
		return fmt.Errorf("%q is reserved for a preview's folders; give a name like shop", name)
	}
	return nil
}

// QualifiedName returns the cluster-wide name used for an app when another project has an app of the same name.
func QualifiedName(project, app string) string { return project + "/" + app }

// ShortName returns the name that an app has in its project's app file.
func ShortName(project, app string) string {
	if project == "" {
		return app
	}
	return strings.TrimPrefix(app, project+"/")
}

// MatchesName reports whether name refers to the app, by its actual, short or qualified name.
func MatchesName(project, app, name string) bool {
	short := ShortName(project, app)
	return name == app ||
		name == short ||
		(project != "" && name == QualifiedName(project, short))
}
