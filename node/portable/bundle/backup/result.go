package backup

import (
	"archive/tar"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// Outcomes of restoring a shared path.
const (
	Restored = "restored"
	Present  = "present" // the server already has all the files
	Kept     = "kept"    // the server has different data, which is left untouched
	Failed   = "failed"
)

// Path is a project's shared path: a file or folder that outlasts releases.
type Path struct {
	Project string `json:"project"`
	Name    string `json:"name"`
	State   string `json:"state,omitempty"` // the outcome; set only in a Result
	Reason  string `json:"why,omitempty"`   // set if State is Failed
	// MayAdd lets the files join others in the folder, if none of their names is taken.
	MayAdd bool `json:"add,omitempty"`
	// IsFound is set by Extract for data that no app declares.
	IsFound bool `json:"-"`
	// IsLocal is set by Extract for logs and the like, of which each server has its own.
	IsLocal bool `json:"local,omitempty"`
}

// foundComment marks the entry at which undeclared data begins. tar ignores a comment.
const foundComment = "data found by meshnode"

// BeginsFoundData reports whether an entry is a path that a server has found data at, although no app declares it.
func BeginsFoundData(h *tar.Header) bool {
	return h.PAXRecords["comment"] == foundComment || beginsLocal(h)
}

const localComment = foundComment + ", local"

func beginsLocal(h *tar.Header) bool { return h.PAXRecords["comment"] == localComment }

// MarkFoundData makes BeginsFoundData true.
func MarkFoundData(h *tar.Header) { h.PAXRecords = map[string]string{"comment": foundComment} }

// Contains reports whether the project file rel belongs to the path. A SQLite database's path includes its journal files.
func (p Path) Contains(rel string) bool {
	suffix, hasPrefix := strings.CutPrefix(rel, p.Name)
	isJournal := hasPrefix && slices.Contains([]string{"-wal", "-shm", "-journal"}, suffix)
	return spec.Within(rel, p.Name) || isJournal
}

// Result is the outcome of restoring a snapshot's shared folders on one server.
type Result struct {
	Paths []Path `json:"paths"`
}
