package spec

import (
	"errors"
	"fmt"
	"slices"
)

// Placement selects the servers that run an app, and its cluster-wide worker count. The zero value is App.Workers on each server.
type Placement struct {
	// Total is the number of workers in the whole cluster; 0 for App.Workers on each server.
	Total int `json:"total,omitempty"`
	// Pinned is true if workers stay assigned to their server even while it is down, because their data is on its disk.
	Pinned bool `json:"pinned,omitempty"`
	// Nodes are the names of the servers that may run the app; empty for all.
	Nodes []string `json:"nodes,omitempty"`
	// Zone is the zone that a server must be in; empty for any.
	Zone string `json:"zone,omitempty"`
	// Tags are the tags that a server must have.
	Tags map[string]string `json:"tags,omitempty"`
}

// MaxNodes is the largest number of Placement.Nodes and of Placement.Tags.
const MaxNodes = 256

// IsSingle reports whether the app has one worker in the whole cluster.
func (p Placement) IsSingle() bool { return p.Total == 1 }

// IsMovableSingle reports whether the app has a single worker that moves to another server when its server is lost.
func (p Placement) IsMovableSingle() bool { return p.Total == 1 && !p.Pinned }

// IsZero reports whether no option is set.
func (p Placement) IsZero() bool {
	return p.Total == 0 &&
		!p.Pinned &&
		len(p.Nodes) == 0 &&
		p.Zone == "" &&
		len(p.Tags) == 0
}

// Allows reports whether a server may run the app.
func (p Placement) Allows(node, zone string, tags map[string]string) bool {
	if (len(p.Nodes) > 0 && !slices.Contains(p.Nodes, node)) ||
		(p.Zone != "" && p.Zone != zone) {
		return false
	}
	for k, v := range p.Tags {
		if got, ok := tags[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// NeedsPermanentServer reports whether an app must avoid temporary servers: it has a fixed total, or a check (Serves) picks its primary.
func (a App) NeedsPermanentServer() bool { return a.Placement.Total > 0 || a.Service.Serves != "" }

// Server holds the attributes of a server that placement rules match against.
type Server struct {
	Name, Zone string
	Tags       map[string]string
	Temporary  bool // short-lived, for example added by an autoscaler
}

// MayRun reports whether the app's placement rules allow workers on the server.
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

// Ran is the last run of a scheduled job.
type Ran struct {
	// Release is the release that ran; 0 until the run has ended.
	Release uint64 `json:"release"`
	// Time is when the run began, in seconds of Unix time by the clock of its server.
	Time int64 `json:"time"`
}
