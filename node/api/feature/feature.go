package feature

// Level orders the versions of meshnode. A server reads every format of the Raft log up to its level.
type Level int

// Current is the level of this version. It grows with the first new feature after a release.
const Current Level = 16

// Feature is something that not every version can do. Its value is the first level that can.
type Feature Level

// A new row gets the value of Current as a number, so that it stays when Current grows. The options of apps are in fsm.Features.
const (
	ReusedStreams   Feature = 6 // forwarded connections follow each other on one stream
	RequestStreams  Feature = 6 // single HTTP requests are forwarded
	EarlyData       Feature = 6 // a client's first bytes come with the forward request
	ClusterSecrets  Feature = 6 // the configuration holds certificates and the webhook's URL
	ListenerRemoval Feature = 6 // a learned port is forgotten when no worker holds it

	Deployments      Feature = 11 // several apps change as one unit
	RestoredState    Feature = 11 // a restored app keeps its finished step and its servers
	TemporaryServers Feature = 11 // the leader gives them no vote
	Drain            Feature = 11 // a drained server runs no workers
	RemoteLeave      Feature = 11 // a server leaves when a peer tells it to
	Notifications    Feature = 11 // a server calls the webhook
	AddressPrefix    Feature = 11 // a floating address has a prefix length

	ProjectSources  Feature = 13 // the configuration records where each project comes from
	DataLocations   Feature = 13 // servers report and record which shared files they hold
	ProjectSplit    Feature = 13 // apps move to a project of their own
	RenamedApps     Feature = 13 // a deployment stops the app that a renamed one replaces
	ReleasePrograms Feature = 13 // workers find the programs in their release: node_modules/.bin, Node.js, tools
	BuildOutputMark Feature = 13 // a release records whether it holds the output of a build
	KeyRotation     Feature = 13 // secrets are sealed with a new key in the way of this version

	FoundData  Feature = 14 // servers find, keep and move the data that no app declares
	NodeChoice Feature = 14 // a server chooses and records the Node.js of a release

	SessionEnvelopes Feature = 14 // a server removes the worker's name from a session ID
	OneInstanceZero  Feature = 14 // the leader grants the instance number 0 to one server
	FirstWorker      Feature = 14 // the first worker of a new app starts alone, and the leader looks at it
	BorrowedPorts    Feature = 14 // the cluster records the ports that sites listen on without owning them
	Databases        Feature = 14 // workers get the URLs of their project's databases

	Replicas Feature = 15 // a database follows the primary of its replica set

	ConfinementTrials Feature = 16 // servers tell each other which requests harm others, by host and only with proof
)

// Supports reports whether a server of this level has the feature.
func (l Level) Supports(f Feature) bool { return l >= Level(f) }

// ForFormat returns the feature of reading a format of the Raft log.
func ForFormat(format int) Feature { return Feature(format) }
