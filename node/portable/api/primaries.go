package api

import (
	"strings"

	"meshnode/store/spec"
)

// PrimaryClaim announces that a service's instance on one server, such as a database, reports itself as the primary.
type PrimaryClaim struct {
	App    string `json:"app"`
	Node   string `json:"node"`
	Worker string `json:"worker"`
	AppID  uint64 `json:"app_id"`          // distinguishes the app from a deleted one of the same name
	Epoch  uint64 `json:"epoch,omitempty"` // grows with each promotion, if the database counts them
	Rank   int    `json:"rank,omitempty"`  // breaks ties within an epoch; 0 withdraws the claim
	// Successor is the server whose instance has replaced this one.
	Successor string `json:"successor,omitempty"`
}

// conflictPrefix begins the reason of a spec.StandbyConflict.
const conflictPrefix = "two primaries: "

// SetStandby records why a service instance gets no connections.
func (p *NodeProgress) SetStandby(reason string, cause spec.StandbyCause) {
	p.Standby, p.StandbyCause = reason, cause
	if cause == spec.StandbyConflict {
		p.Standby = conflictPrefix + reason
	}
}

// ReadStandby is the inverse of SetStandby.
func (p NodeProgress) ReadStandby() (reason string, cause spec.StandbyCause) {
	return strings.TrimPrefix(p.Standby, conflictPrefix), p.StandbyCause
}
