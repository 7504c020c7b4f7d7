package spec

import (
	"errors"
	"fmt"
	"slices"
)

// Placement says on which servers the workers of an app run, and how many there are in the whole cluster. The zero value is App.Workers on each server.
type Placement struct {
	// Total is the number of workers in the whole cluster; 0 for App.Workers on each server.
	Total int `json:"total,omitempty"`
	// Pinned workers stay on the server that they were given to, while it is away too: what they keep is on its disk.
	Pinned bool `json:"pinned,omitempty"`
	// Nodes are the names of the servers that may run the app; empty for all.
	Nodes []string `json:"nodes,omitempty"`
	// Zone is the zone of these servers; empty for any.
	Zone string `json:"zone,omitempty"`
	// Tags are tags that these servers have.
	Tags map[string]string `json:"tags,omitempty"`
}

// MaxNodes is the largest number of Placement.Nodes and of Placement.Tags.
const MaxNodes = 256

// Single reports whether there is one worker at most at any time: a successor begins when its predecessor has ended.
func (p Placement) Single() bool { return p.Total == 1 }

// Once reports whether that one worker runs on any server, and moves when its server is gone.
func (p Placement) Once() bool { return p.Total == 1 && !p.Pinned }

// IsZero reports whether p says nothing.
func (p Placement) IsZero() bool {
	return p.Total == 0 && !p.Pinned && len(p.Nodes) == 0 && p.Zone == "" && len(p.Tags) == 0
}

// Allows reports whether a server may run the app.
func (p Placement) Allows(node, zone string, tags map[string]string) bool {
	if len(p.Nodes) > 0 && !slices.Contains(p.Nodes, node) || p.Zone != "" && p.Zone != zone {
		return false
	}
	for k, v := range p.Tags {
		if has, ok := tags[k]; !ok || has != v {
			return false
		}
	}
	return true
}

// NeedsPermanentServer reports whether an app stays off temporary servers: it has a fixed number of workers, or one of them is a primary.
func (a App) NeedsPermanentServer() bool { return a.Placement.Total > 0 || a.Service.Serves != "" }

// Server is what decides whether a server may run an app.
type Server struct {
	Name, Zone string
	Tags       map[string]string
	Temporary  bool
}

// MayRun reports whether an app's rules allow it workers on the server.
func (s Server) MayRun(app App) bool {
	return app.Placement.Allows(s.Name, s.Zone, s.Tags) && !(s.Temporary && app.NeedsPermanentServer())
}

func (p Placement) validate() error {
	problems := []error{validateRange("placement.total", float64(p.Total), MaxWorkers)}
	if p.Pinned && p.Total == 0 {
		problems = append(problems, errors.New("placement.pinned: needs total, the number of workers in the whole cluster"))
	}
	if len(p.Nodes) > MaxNodes || len(p.Tags) > MaxNodes {
		problems = append(problems, fmt.Errorf("placement: more than %d servers or tags", MaxNodes))
	}
	if slices.Contains(p.Nodes, "") {
		problems = append(problems, errors.New("placement.nodes: a name is empty"))
	}
	return errors.Join(problems...)
}

// Ran is the last run of a job that is over.
type Ran struct {
	// Release is the release that ran.
	Release uint64 `json:"release"`
	// Time is when the run began, in seconds of Unix time by the clock of its server.
	Time int64 `json:"time"`
}
