package api

import (
	"context"
	"time"
)

// Admission is a server that asks to be let in, or was let in.
type Admission struct {
	Node    string    `json:"node"`
	ID      string    `json:"id"`
	Addr    string    `json:"addr"`    // the address that it asks from
	Version string    `json:"version"` // release of meshnode that it runs
	Since   time.Time `json:"since"`   // when it first asked
	Via     string    `json:"via"`     // the node that it asks
}

// AdmitOrder is how nodes tell each other what the operator has typed.
type AdmitOrder struct {
	Code string `json:"code"`
	By   string `json:"by"` // the node whose operator it was
}

// AdmitRequest lets the server in that shows the code, whichever node it asks.
type AdmitRequest struct {
	Code string `json:"code"`
}

// Admissions asks for the servers that wait to be let in, on every node.
func (c *Client) Admissions(ctx context.Context) ([]Admission, error) {
	return Ask(ctx, c, OpAdmissions, None{})
}

// Admit lets the server in that shows the code.
func (c *Client) Admit(ctx context.Context, code string) (Admission, error) {
	return Ask(ctx, c, OpAdmit, AdmitRequest{Code: code})
}

// LocalAdmissions asks the peer for the servers that ask it to be let in.
func (c *Client) LocalAdmissions(ctx context.Context) ([]Admission, error) {
	return Ask(ctx, c, OpLocalAdmissions, None{})
}

// LocalAdmit has the peer let the server in that shows the code there.
func (c *Client) LocalAdmit(ctx context.Context, order AdmitOrder) (Admission, error) {
	return Ask(ctx, c, OpLocalAdmit, order)
}

// TokenRequest asks for a token.
type TokenRequest struct {
	Seconds int64 `json:"seconds"` // how long it holds
	Uses    int   `json:"uses"`    // how many servers it lets in
}

// Token is a join token as it may be shown.
type Token struct {
	ID      string    `json:"id"` // the beginning of the hash of its secret
	Expires time.Time `json:"expires"`
	Uses    int       `json:"uses"`    // servers that it can still admit
	Expired bool      `json:"expired"` // by the answering node's clock
}

// NewToken is a token that was just made.
type NewToken struct {
	Token
	Text string `json:"token"` // the secret itself
	Join string `json:"join"`  // an address to join by
}

// Tokens asks for the join tokens of the cluster.
func (c *Client) Tokens(ctx context.Context) ([]Token, error) {
	return Ask(ctx, c, OpTokens, None{})
}

// CreateToken asks for a join token.
func (c *Client) CreateToken(ctx context.Context, request TokenRequest) (NewToken, error) {
	return Ask(ctx, c, OpCreateToken, request)
}

// RevokeToken has a join token forgotten.
func (c *Client) RevokeToken(ctx context.Context, id string) error {
	_, err := Ask(ctx, c, OpRevokeToken, None{}, id)
	return err
}
