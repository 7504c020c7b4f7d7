package api

import (
	"time"
)

// Operator is a person with remote access to the cluster.
type Operator struct {
	Name    string    `json:"name"`
	Role    string    `json:"role"`              // `viewer`, `admin`, `previews` or `hosts`
	Project string    `json:"project,omitempty"` // to which the role is limited
	Serial  string    `json:"serial"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	// Bundle is certificate, private key and authority as PEM; secret, and returned only at creation.
	Bundle string `json:"bundle,omitempty"`
}

// OperatorRequest asks for a certificate.
type OperatorRequest struct {
	Name    string  `json:"name"`
	Role    string  `json:"role"`
	Project string  `json:"project,omitempty"` // for a role that is limited to one
	TTL     float64 `json:"ttl_seconds"`       // how long it counts, in seconds
}
