package feature

// Level orders the versions of meshnode. A server reads every format of the Raft log up to its level.
type Level int

const (
	// Current is the level of this version. It grows with the first new feature after a release.
	Current Level = 18
	// Oldest is the level of OldestVersion. A server below it is refused.
	Oldest Level = 17
)

// OldestVersion is the oldest version that runs beside this one.
const OldestVersion = "0.1.0"

// Feature is something that not every version can do. Its value is the first level that can. Declare it here, with the value of Current
// as a number, and delete it when Oldest has reached that number.
type Feature Level

const (
	// Brought is the field spec.App.Brought.
	Brought Feature = 18
	// FileRules are the fields spec.App.ScratchPaths and Prefers.
	FileRules Feature = 18
	// EncodedFiles are secret files that are no plain text.
	EncodedFiles Feature = 18
)

// Supports reports whether a server of this level has the feature.
func (l Level) Supports(f Feature) bool { return l >= Level(f) }
