package arch

var importRules = []rule{{"imports", checkImports}}

const module = "meshnode"

// Paths of the libraries in the table.
const (
	hclog     = "github.com/hashicorp/go-hclog"
	armon     = "github.com/armon/go-metrics"
	armonProm = "github.com/armon/go-metrics/prometheus"
	successor = "github.com/hashicorp/go-metrics"
	sysUnix   = "golang.org/x/sys/unix"
	renameio  = "github.com/google/renameio/v2"
	goCmp     = "github.com/google/go-cmp/cmp"
	goleak    = "go.uber.org/goleak"
	raft      = "github.com/hashicorp/raft"
	gossip    = "github.com/hashicorp/memberlist"
)

// uses is one thing that a room may import, and why.
type uses struct{ path, why string }

const (
	handedLogger  = "the logger is handed in"
	handedMetrics = "the metrics instance is handed in"
	clusterOfOne  = "a configuration without a network"
)

// productTable says what each room may import beside the standard library. Rooms and imports that are not here are denied.
var productTable = map[string][]uses{
	"cmd/meshnode/top": {
		{"cmd/meshnode/dashboard", "the snapshot"},
		{"cmd/meshnode/layout", "tables"},
		{"cmd/meshnode/screen", "shows what others have written"},
		{"node/api", "what the snapshot holds"},
		{"store/spec", "the outcome of a step"},
	},
	"cmd/meshnode/dashboard": {
		{"node/api", "asks the cluster"},
	},
	"balancer":       nil, // pure, and knows neither gossip nor processes
	"balancer/stats": nil, // pure values
	"balancer/sim": {
		{"balancer", "the code that decides, as it is shipped"},
	},
	"balancer/proxy": {
		{"balancer", "carries out what it decides"},
		{hclog, handedLogger},
		{"balancer/proxy/relay", "carries the bytes of what is relayed"},
		{"balancer/reuseport", "the sockets that the kernel chooses among"},
		{sysUnix, "accept4 and bare descriptors; net has no way to them"},
		{"github.com/cilium/ebpf", "puts the choice among workers' sockets into the kernel"},
		{"github.com/cilium/ebpf/asm", "the program of that choice"},
		{"github.com/pires/go-proxyproto", "what is in a PROXY protocol header; where it ends is found here, so that no byte behind it is read"},
		{"balancer/proxy/forward", "everything between two servers"},
		{"balancer/proxy/handshake", "says which connection a peer is asked to take"},
		{"balancer/proxy/nonblock", "accepts and dials past the scheduler"},
		{"balancer/proxy/sockdiag", "tells when the connections that workers hold have ended"},
	},
	"balancer/proxy/forward": {
		{"balancer/proxy/handshake", "questions and answers"},
		{"balancer/proxy/nonblock", "skips the client's bytes that went with a request"},
		{"balancer/proxy/relay", "carries the bytes"},
		{hclog, handedLogger},
	},
	"balancer/proxy/handshake": nil,
	"balancer/proxy/sockdiag": {
		{hclog, handedLogger},
		{sysUnix, "the cookie of a socket, and the names of the kernel's answers"},
		{"github.com/mdlayher/netlink", "asks the kernel"},
	},
	"balancer/proxy/web": {
		{"balancer/stats", "counts of requests"},
		{"balancer", "places each request"},
		{"balancer/proxy/relay", "the loops that it works on"},
		{"balancer/proxy/web/http1", "what is read and written"},
		{"balancer/proxy/web/http1/vectors", "tests send them through to other readers"},
		{"golang.org/x/net/http2", "tests open WebSockets on streams"},
		{"golang.org/x/net/http2/hpack", "tests write the metadata of calls"},
		{"balancer/proxy/web/http2", "turns streams into HTTP/1.1 and back"},
		{"balancer/proxy/nonblock", "sets a socket's option on the loop"},
		{"github.com/klauspost/compress/gzip", "compresses answers"},
		{hclog, handedLogger},
		{sysUnix, "the errors of sockets that do not block"},
	},
	"balancer/proxy/web/http2": {
		{"balancer/proxy/relay", "a stream has the same handler as a socket"},
		{"balancer/proxy/web/http1", "its limits, and bodies in chunks"},
		{"golang.org/x/net/http2/hpack", "header compression"},
		{"golang.org/x/net/http/httpguts", "the syntax of fields"},
		{"golang.org/x/net/http2", "tests write and read frames with an independent framer"},
	},
	"balancer/proxy/web/http1": {
		{"balancer/proxy/web/http1/vectors", "tests read them"},
	},
	"balancer/proxy/web/http1/vectors": nil,
	"balancer/proxy/nonblock": {
		{sysUnix, "the numbers of the system calls"},
	},
	"balancer/proxy/relay": {
		{"balancer/proxy/nonblock", "reads and writes past the scheduler"},
		{sysUnix, "epoll, splice and bare descriptors: an event loop beside Go's scheduler"},
	},
	"balancer/reuseport": {
		{sysUnix, "attaches the program to the sockets"},
		{"github.com/cilium/ebpf", "the table of the sockets"},
		{"github.com/cilium/ebpf/asm", "the end of every program that chooses among them"},
	},
	"balancer/datagram": {
		{"balancer", "asks it where sessions go"},
		{"balancer/reuseport", "the sockets that the kernel chooses among"},
		{"github.com/cilium/ebpf", "puts the choice among workers' sockets into the kernel"},
		{"github.com/cilium/ebpf/asm", "the program of that choice"},
		{hclog, handedLogger},
		{sysUnix, "the address that a datagram was sent to, and sending without waiting"},
	},
	"cmd/meshnode": {
		{"cmd/meshnode/cli", "carries out the command line"},
		{"cmd/meshnode/local", "a node treats signals differently"},
	},
	"cmd/meshnode/cli": {
		{"cmd/meshnode/dashboard", "serves the page"},
		{"cmd/meshnode/top", "the same in a terminal"},
		{"cmd/meshnode/connect", "reaches a node"},
		{"cmd/meshnode/importer", "reads configurations of other servers"},
		{"cmd/meshnode/layout", "tables and sizes"},
		{"cmd/meshnode/local", "runs the node"},
		{"cmd/meshnode/project", "reads the folder that is deployed"},
		{"cmd/meshnode/screen", "shows what others have written"},
		{"mesh/mux", "makes keys"},
		{"node/api", "talks to the running node"},
		{"node/bundle", "packs what is deployed"},
		{"node/bundle/backup", "checks and splits snapshots"},
		{"node/config", "settings and their flags; nearest words"},
		{"node/config/appfile", "reads the files that describe apps; what runs a script"},
		{"node/config/certfile", "reads the files of a certificate"},
		{"node/config/foldername", "names of projects as folders have them"},
		{"node/config/plaintext", "certificates as editors save them"},
		{"node/config/secretfile", "which files an app file has its secrets from"},
		{"node/host/tool", "asks systemctl"},
		{"node/reconcile", "shows which servers would run what"},
		{"store/fsm", "reads the configuration in a snapshot"},
		{"store/spec", "describes the app that a verb starts"},
		{"golang.org/x/term", "the size of a terminal, and its raw mode for exec"},
	},
	"cmd/meshnode/connect": {
		{"cmd/meshnode/screen", "shows what ssh has printed"},
		{"mesh/mux", "the peer port, with an operator's certificate"},
		{"node/api", "asks whether a node answers"},
		{"store/wholefile", "a context is kept whole or not at all"},
		{"github.com/hashicorp/yamux", "many connections through one ssh"},
	},
	"cmd/meshnode/layout": {
		{"cmd/meshnode/screen", "cells hold what others have written"},
	},
	"cmd/meshnode/local": {
		{"node", "runs the node"},
		{"node/api", "the results of checks"},
		{"node/config", "the settings of the node"},
		{"node/control/doctor", "looks at a server on which no node runs"},
		{"node/dataplane/files", "serves a folder"},
		{"node/supervisor/keeper", "forks the node on the main thread, which only main can give"},
		{"node/telemetry", "the keeper logs as the node does"},
		{"store/spec", "the app of the command line"},
		{sysUnix, "who listens on a socket, and the end of that process"},
	},
	"mesh": {
		{hclog, handedLogger},
		{armon, handedMetrics},
		{gossip, "the gossip itself"},
	},
	"mesh/admit":    nil, // how a server without the key is let in, over a stream that is handed in
	"mesh/meshtest": nil, // a network of its own, for tests
	"mesh/tlsconn":  nil, // TLS apart from its socket
	"mesh/mux": {
		{"mesh/tlsconn", "streams whose socket can be taken away"},
		{hclog, handedLogger},
		{armon, handedMetrics},
		{sysUnix, "asks the kernel whether what was sent to a peer has arrived"},
	},
	"cmd/meshnode/screen": nil, // text
	"cmd/meshnode/project": {
		{"node/host/tool", "asks git what it ignores"},
		{"node/bundle/backup", "tells SQLite from other files"},
		{"node/host/rights", "opens no pipe"},
		{"node/api", "asks what was deployed from a folder, and uploads files"},
		{"node/config/appfile", "whether a path lies in a folder"},
		{"node/bundle", "the chunks of an upload"},
		{"node/config/plaintext", "package.json as editors save it"},
		{"store/spec", "the apps of a project"},
	},
	"cmd/meshnode/importer": {
		{"store/spec", "whether an app may hold what was found"},
		{"golang.org/x/net/idna", "names of sites in other scripts"},
	},
	"store": {
		{"store/fsm", "what raft applies"},
		{"store/quorum", "is the narrow raft that the leader's loop works on"},
		{"store/raftlog", "where raft's log is"},
		{"store/spec", "publishes the configuration"},
		{raft, "the agreement itself"},
		{hclog, handedLogger},
		{armon, handedMetrics},
		{"store/wholefile", "the kept configuration is replaced whole"},
	},
	"store/fsm": {
		{"store/spec", "the values that commands change"},
	},
	"store/quorum": {
		{hclog, handedLogger},
		{armon, handedMetrics},
	},
	"store/raftlog": {
		{raft, "implements its log and vote store"},
		{"github.com/hashicorp/raft-boltdb/v2", "the store on disk"},
		{"go.etcd.io/bbolt", "reads the file once before it is opened for writing"},
		{"go.etcd.io/bbolt/errors", "tells a locked file from a damaged one"},
		{"store/wholefile", "the marker is replaced whole"},
		{sysUnix, "has the kernel read a file from the disk again"},
		{hclog, handedLogger},
	},
	"store/spec": nil, // pure values
	"store/wholefile": {
		{renameio, "replaces a file over a power cut too"},
	},
}

// maybe are rooms that need not exist.
var maybe = []string{"e2e/lab", "e2e/lab/wire"}
