package api

// Rotation is what came of replacing the key.
type Rotation struct {
	Key   string   `json:"key"`   // fingerprint of the new key
	Nodes []string `json:"nodes"` // servers that have it
	Left  []string `json:"left"`  // servers that were down and must be admitted again
	// Operators are the operators whose certificates ended with the former key.
	Operators []string `json:"operators"`
}

// KeyState is how far a node is with a new key.
type KeyState struct {
	Node  string `json:"node"`
	Key   string `json:"key"`   // fingerprint of the key that it signs with
	Other string `json:"other"` // of the other one that it takes; empty = none
	Using bool   `json:"using"` // it signs with the new one already, and Other is the old one
}

// The steps, in their order.
const (
	KeyInstall = "install" // take both keys
	KeyUse     = "use"     // sign with the new one
	KeyRemove  = "remove"  // forget the old one
)

// KeyStep asks a node for one step.
type KeyStep struct {
	Step string `json:"step"`
	Key  string `json:"key"`            // fingerprint of the new key
	Text string `json:"text,omitempty"` // KeyInstall: the new key itself
	// Replace has KeyInstall take the place of another new key, which nobody uses.
	Replace bool `json:"replace,omitempty"`
}

// RotateRequest puts a new key in the place of the cluster's, on every server, or goes on with what was begun.
type RotateRequest struct {
	Force bool `json:"force"` // servers that are down are left out
}
