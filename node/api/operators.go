package api

import (
	"context"
	"time"
)

// Operator is a person with remote access to the cluster.
type Operator struct {
	Name    string    `json:"name"`
	Role    string    `json:"role"` // RoleAdmin or RoleViewer
	Serial  string    `json:"serial"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	// Bundle is certificate, private key and authority as PEM; secret, and returned only at creation.
	Bundle string `json:"bundle,omitempty"`
}

// OperatorRequest asks for a certificate.
type OperatorRequest struct {
	Name string  `json:"name"`
	Role string  `json:"role"`
	TTL  float64 `json:"ttl_seconds"` // how long it counts, in seconds
}

// Operators asks who may ask from elsewhere.
func (c *Client) Operators(ctx context.Context) ([]Operator, error) {
	return Ask(ctx, c, OpOperators, None{})
}

// CreateOperator asks for a certificate, whose private key is in the answer.
func (c *Client) CreateOperator(ctx context.Context, request OperatorRequest) (Operator, error) {
	return Ask(ctx, c, OpCreateOperator, request)
}

// RevokeOperator has the certificate of that name count no more.
func (c *Client) RevokeOperator(ctx context.Context, name string) (Change, error) {
	return Ask(ctx, c, OpRevokeOperator, None{}, name)
}
