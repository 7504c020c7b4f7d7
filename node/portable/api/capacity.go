package api

import (
	"fmt"
	"strings"
)

// Capacity is the load of the last 15 seconds on the servers that run workers, and the number of servers needed.
type Capacity struct {
	Cores   float64 `json:"cores"`      // total CPU cores of these servers
	Used    float64 `json:"cores_used"` // cores used by workers and nodes
	Load    float64 `json:"load"`       // fraction of the cores in use; 1 is all
	Largest string  `json:"largest"`    // the server with the most cores
	// LoadWithoutLargest is the load if the largest server were lost; missing if it is the only server.
	LoadWithoutLargest *float64 `json:"load_without_largest,omitempty"`

	Servers   int    `json:"servers"`              // servers that are up and accept workers
	Wanted    int    `json:"servers_wanted"`       // servers needed for the load
	Spare     int    `json:"servers_spare"`        // servers not needed even with 25 % more load
	Uncounted int    `json:"servers_uncounted"`    // servers that have not reported their usage; counted as needed
	Limit     string `json:"limit"`                // `cpu`, `workers`, `waiting`, `entry`, `memory` or `none`
	LimitedBy string `json:"limited_by,omitempty"` // the app or server that has reached the limit
}

// Values of Capacity.Limit, the bottleneck. More servers help only with LimitCPU. LimitEntry means that the proxy itself is CPU-bound.
const (
	LimitCPU     = "cpu"
	LimitWorkers = "workers"
	LimitWaiting = "waiting"
	LimitEntry   = "entry"
	LimitMemory  = "memory"
	LimitNone    = "none"
)

// String returns a one-line summary. Core counts that round to less than 1 get two decimals.
func (c Capacity) String() string {
	format := func(cores float64) string {
		if cores < 0.995 {
			return fmt.Sprintf("%.2f", cores)
		}
		return strings.TrimSuffix(fmt.Sprintf("%.1f", cores), ".0")
	}
	text := fmt.Sprintf("%s of %s cores in use; ", format(c.Used), format(c.Cores))
	if c.LoadWithoutLargest != nil {
		text += fmt.Sprintf("without %s that would be %.0f %%; ", c.Largest, 100**c.LoadWithoutLargest)
	}
	switch missing := c.Wanted - c.Servers; {
	case missing <= 0:
		text += "no more servers needed"
	case missing == 1:
		text += "1 more server needed"
	default:
		text += fmt.Sprintf("%d more servers needed", missing)
	}
	switch c.Limit {
	case LimitNone:
		return text
	case LimitWorkers:
		return fmt.Sprintf("%s (limit: the workers of %s)", text, c.LimitedBy)
	case LimitWaiting:
		return fmt.Sprintf("%s (limit: %s is waiting for another service)", text, c.LimitedBy)
	case LimitEntry, LimitMemory:
		return fmt.Sprintf("%s (limit: %s on %s)", text, c.Limit, c.LimitedBy)
	}
	return fmt.Sprintf("%s (limit: %s)", text, c.Limit)
}

// LocalUsage is one server's recent CPU usage.
type LocalUsage struct {
	Cores float64     `json:"cores"` // a quota may make it a fraction
	Steps []UsageStep `json:"steps"` // the newest first
}

// UsageStep is a five-second sample of CPU usage, in cores.
type UsageStep struct {
	Spread     float64 `json:"spread,omitempty"`      // load that a new server would share
	Doubtful   float64 `json:"doubtful,omitempty"`    // load of starting, hung or waiting workers; never calls for more servers
	Fixed      float64 `json:"fixed,omitempty"`       // load tied to this server, such as jobs and databases
	Node       float64 `json:"node,omitempty"`        // meshnode itself
	Others     float64 `json:"others,omitempty"`      // other programs
	BusyApp    string  `json:"busy_app,omitempty"`    // an app whose workers are all occupied
	WaitingApp string  `json:"waiting_app,omitempty"` // an app that is slowed down by another service
	// Restricted is the part of Spread and Doubtful from apps limited to a zone or tags, for each such rule that this server matches.
	Restricted map[string]Demand `json:"restricted,omitempty"`
}

// Demand is work that other servers could take, in cores.
type Demand struct {
	Spread   float64 `json:"spread,omitempty"`
	Doubtful float64 `json:"doubtful,omitempty"`
}
