package api

// ProjectRisk says what a project's visitors would lose with each server.
type ProjectRisk struct {
	Project string       `json:"project"`
	Verdict string       `json:"verdict"` // a sentence
	Losses  []ServerLoss `json:"losses"`  // sorted by node; empty if it survives the loss of any server
	// Missing is what it lacks already, like `shop-redis is lost`. A server that is down is among the losses.
	Missing []string `json:"missing,omitempty"`
}

// ServerLoss is what a project lacks while one server is off.
type ServerLoss struct {
	Node    string   `json:"node"`
	Down    []string `json:"down,omitempty"`    // apps and databases
	Files   []string `json:"files,omitempty"`   // paths with files that only this server has
	Backups []string `json:"backups,omitempty"` // databases whose last backup is only there
	Hosts   []string `json:"hosts,omitempty"`   // those whose plain address records keep sending visitors to it
}
