package fsm

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"meshnode/store/spec"
)

// SetSource is the command that records the repositories and folders that identify a project.
type SetSource struct {
	Project string      `json:"project"`
	Source  spec.Source `json:"source"`
}

// SetDataPaths is the command that records which of a project's shared paths (paths that outlast releases) hold files on one server.
type SetDataPaths struct {
	// Project names the project's folder of shared paths.
	Project string `json:"project"`
	Node    string `json:"node"`
	// Paths is empty if the server has no such files, or has left the cluster.
	Paths []string `json:"paths,omitempty"`
}

func (c *SetSource) validate() error {
	return errors.Join(spec.ValidateName(c.Project), c.Source.Validate())
}

func (c *SetDataPaths) validate() error {
	problems := []error{spec.ValidateName(c.Project)}
	if c.Node == "" || len(c.Paths) > spec.MaxShared {
		problems = append(problems, fmt.Errorf("%d paths on %q", len(c.Paths), c.Node))
	}
	for _, path := range c.Paths {
		problems = append(problems, spec.ValidateShared(path))
	}
	return errors.Join(problems...)
}

// applySetSource stores the source. At the limit, it evicts a project that has neither apps nor files.
func applySetSource(next *spec.Cluster, c *SetSource) error {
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

// applySetDataPaths stores the paths. MaxTurns, the limit on servers in a rollout, also limits the servers per project.
func applySetDataPaths(next *spec.Cluster, c *SetDataPaths) error {
	servers, known := next.Data[c.Project]
	isNew := len(c.Paths) > 0 && servers[c.Node] == nil
	if isNew &&
		((!known && len(next.Data) >= spec.MaxSources) || len(servers) >= spec.MaxTurns) {
		return fmt.Errorf("%w places of shared files: at most %d projects, on %d servers each", ErrTooMany, spec.MaxSources, spec.MaxTurns)
	}
	next.Data = next.Data.With(c.Project, c.Node, c.Paths)
	return nil
}
