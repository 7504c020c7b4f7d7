package api

// Credential stands for a value that opens a database or an account. It can be compared, and does not show the value.
type Credential struct {
	Name     string `json:"name"` // of the variable or file that has it
	Digest   string `json:"digest"`
	IsUnique bool   `json:"unique,omitempty"` // an equal digest under another name is no coincidence
	IsGuess  bool   `json:"guess,omitempty"`  // only the name of a plain variable says that it is one
}

// ProductionQuery asks which of some credentials production has.
type ProductionQuery struct {
	Original    string       `json:"original"` // the project that the stage copies
	Credentials []Credential `json:"credentials"`
}
