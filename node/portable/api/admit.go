package api

import (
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
