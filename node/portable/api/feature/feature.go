package feature

// Level orders the versions of meshnode. A server reads every format of the Raft log up to its level.
type Level int

const (
	// Current is the level of this version. It grows with the first new feature after a release.
	Current Level = 17
	// Oldest is the level of OldestVersion. A server below it is refused.
	Oldest Level = 16
)

// OldestVersion is the oldest version that runs beside this one.
const OldestVersion = "837473bd"

// Feature is something that not every version can do. Its value is the first level that can. Declare it here, with the value of Current
// as a number, and delete it when Oldest has reached that number.
type Feature Level

// UnusedDatabases means that workers do not get the URL of a database that waits beside the one in their env file.
const UnusedDatabases Feature = 17

// SecretFiles means that servers write the env files among an app's secrets into its release, and answer api.OpFindFiles.
const SecretFiles Feature = 17

// Protection means that servers keep other projects from closed ports, read Web.Callers, and answer api.OpLocalObstacles.
const Protection Feature = 17

// ServedSites means that a server's penalty tells whether it serves any site, and counts the sites that lack their database.
const ServedSites Feature = 17

// Cache means that servers read Web.Cache, and share purges.
const Cache Feature = 17

// RedisReplicas means that servers watch their members of a replicated Redis, and keep its service on all of them.
const RedisReplicas Feature = 17

// LimitedRoles means that servers read Operator.Project, and admit such certificates.
const LimitedRoles Feature = 17

// AddedHosts means that servers read Cluster.AddedHosts, and serve them with their certificates.
const AddedHosts Feature = 17

// Previews means that servers confine the apps of previews, and remove what ended ones have left.
const Previews Feature = 17

// Supports reports whether a server of this level has the feature.
func (l Level) Supports(f Feature) bool { return l >= Level(f) }
