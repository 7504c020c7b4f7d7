package api

import (
	"fmt"
	"strings"
)

// Capacity is how busy the servers that take workers were in the last 15 seconds, and how many are needed.
type Capacity struct {
	Cores   float64 `json:"cores"`      // that these servers have
	Used    float64 `json:"cores_used"` // by workers and nodes
	Load    float64 `json:"load"`       // the same as a share; 1 is all
	Largest string  `json:"largest"`    // the server with the most cores
	// LoadWithoutLargest is the share after the loss of that server; missing if it is the only one.
	LoadWithoutLargest *float64 `json:"load_without_largest,omitempty"`

	Servers   int    `json:"servers"`              // that are up and take workers
	Wanted    int    `json:"servers_wanted"`       // that the load needs
	Spare     int    `json:"servers_spare"`        // that a quarter more load would not need
	Uncounted int    `json:"servers_uncounted"`    // that have not reported their use; they count as needed
	Limit     string `json:"limit"`                // `cpu`, `workers`, `waiting`, `entry`, `memory` or `none`
	LimitedBy string `json:"limited_by,omitempty"` // the app or server that has reached the limit
}

// Limits of Capacity. Only for LimitCPU would further servers help.
const (
	LimitCPU     = "cpu"
	LimitWorkers = "workers"
	LimitWaiting = "waiting"
	LimitEntry   = "entry"
	LimitMemory  = "memory"
	LimitNone    = "none"
)

// String is the figure as all views show it.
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
	if c.Wanted == 1 {
		text += "1 server wanted"
	} else {
		text += fmt.Sprintf("%d servers wanted", c.Wanted)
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

// LocalUsage is what one server has used of its cores.
type LocalUsage struct {
	Cores float64     `json:"cores"` // a quota may make it a fraction
	Steps []UsageStep `json:"steps"` // the newest first
}

// UsageStep is the use of five seconds, in cores. node/monitor/capacity/DESIGN.md has the kinds.
type UsageStep struct {
	Spread     float64 `json:"spread,omitempty"`
	Doubtful   float64 `json:"doubtful,omitempty"`
	Fixed      float64 `json:"fixed,omitempty"`
	Node       float64 `json:"node,omitempty"`
	Others     float64 `json:"others,omitempty"`
	BusyApp    string  `json:"busy_app,omitempty"`    // an app whose workers are all occupied
	WaitingApp string  `json:"waiting_app,omitempty"` // an app that is slow because another service is
	// Restricted are the parts of Spread and Doubtful that only servers with a zone or tags may take, by that rule. A server has the
	// rules that it fits.
	Restricted map[string]Demand `json:"restricted,omitempty"`
}

// Demand is work that other servers could take, in cores.
type Demand struct {
	Spread   float64 `json:"spread,omitempty"`
	Doubtful float64 `json:"doubtful,omitempty"`
}
