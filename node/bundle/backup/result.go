package backup

import (
	"encoding/json"
	"io"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// What becomes of a shared path that is restored.
const (
	Restored = "restored"
	Present  = "present" // the server has all its files already
	Kept     = "kept"    // the server has other data there, which stays
	Failed   = "failed"
)

// Path is a shared path of one project's folder.
type Path struct {
	Project string `json:"project"`
	Name    string `json:"name"`
	State   string `json:"state,omitempty"` // in a Result
	Why     string `json:"why,omitempty"`   // why it has failed
}

// Holds reports whether a file of the project belongs to the path. A database's journals do.
func (p Path) Holds(rel string) bool {
	end, begins := strings.CutPrefix(rel, p.Name)
	return spec.Within(rel, p.Name) || begins && slices.Contains([]string{"-wal", "-shm", "-journal"}, end)
}

// Result is what a server has done with the shared folders of a snapshot.
type Result struct {
	Paths     []Path `json:"paths"`
	announced bool   // the sender has named the paths, so it reads this form
}

// Encode writes the answer to a restore. An older command gets the projects that were not restored, one in each line.
func (r Result) Encode(to io.Writer) error {
	if r.announced {
		return json.NewEncoder(to).Encode(r)
	}
	var kept []string
	for _, p := range r.Paths {
		if (p.State == Kept || p.State == Failed) && !slices.Contains(kept, p.Project) {
			kept = append(kept, p.Project)
		}
	}
	_, err := io.WriteString(to, strings.Join(kept, "\n"))
	return err
}

// DecodeResult reads the answer about some paths, also that of an older server.
func DecodeResult(answer []byte, asked []Path) (r Result) {
	if json.Unmarshal(answer, &r) == nil && r.Paths != nil {
		return r
	}
	for _, p := range asked {
		if p.State = Restored; slices.Contains(strings.Fields(string(answer)), p.Project) {
			p.State = Kept
		}
		r.Paths = append(r.Paths, p)
	}
	return r
}
