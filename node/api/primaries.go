package api

// PrimaryClaim says that the instance of a service on one server calls itself the primary.
type PrimaryClaim struct {
	App    string `json:"app"`
	Node   string `json:"node"`
	Worker string `json:"worker"`
	AppID  uint64 `json:"app_id"`          // tells the app from a deleted one of its name
	Epoch  uint64 `json:"epoch,omitempty"` // grows with each promotion, if the database counts them
	Rank   int    `json:"rank,omitempty"`  // decides within an epoch; 0 withdraws the claim
	// Successor is the server whose instance has replaced this one.
	Successor string `json:"successor,omitempty"`
}
