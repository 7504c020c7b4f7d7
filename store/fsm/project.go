package fsm

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"meshnode/store/spec"
)

// Identify records what a project is recognized by.
type Identify struct {
	Project string      `json:"project"`
	Source  spec.Source `json:"source"`
}

// Hold records the shared paths of a project in which one server has written files.
type Hold struct {
	// Project is a Bundle.Project.
	Project string `json:"project"`
	Node    string `json:"node"`
	// Paths are empty if the server has none, or is no member any more.
	Paths []string `json:"paths,omitempty"`
}

func (c *Identify) validate() error {
	return errors.Join(spec.ValidateName(c.Project), c.Source.Validate())
}

func (c *Hold) validate() error {
	problems := []error{spec.ValidateName(c.Project)}
	if c.Node == "" || len(c.Paths) > spec.MaxShared {
		problems = append(problems, fmt.Errorf("%d paths on %q", len(c.Paths), c.Node))
	}
	for _, path := range c.Paths {
		problems = append(problems, spec.ValidateShared(path))
	}
	return errors.Join(problems...)
}

func identify(next *spec.Cluster, c *Identify) error {
	all := make(map[string]spec.Source, len(next.Sources)+1)
	maps.Copy(all, next.Sources)
	if _, known := all[c.Project]; !known && len(all) >= spec.MaxSources {
		names := slices.Sorted(maps.Keys(all))
		i := slices.IndexFunc(names, func(name string) bool {
			_, inUse := next.Projects[name]
			return !inUse && len(next.Data[name]) == 0
		})
		if i < 0 {
			return fmt.Errorf("%w projects with apps or shared files: at most %d", ErrTooMany, spec.MaxSources)
		}
		delete(all, names[i])
	}
	all[c.Project] = c.Source
	next.Sources = all
	return nil
}

func hold(next *spec.Cluster, c *Hold) error {
	servers, known := next.Data[c.Project]
	isNew := len(c.Paths) > 0 && servers[c.Node] == nil
	if isNew && (!known && len(next.Data) >= spec.MaxSources || len(servers) >= spec.MaxTurns) {
		return fmt.Errorf("%w places of shared files: at most %d projects, on %d servers each", ErrTooMany, spec.MaxSources, spec.MaxTurns)
	}
	next.Data = next.Data.With(c.Project, c.Node, c.Paths)
	return nil
}
