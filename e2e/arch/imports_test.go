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

// table says what each room may import beside the standard library. Rooms and imports that are not here are denied.
var table = map[string][]uses{
	"balancer": nil, // pure, and knows neither gossip nor processes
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
		{"node/files", "serves a folder"},
		{"node", "runs the node"},
		{"node/api", "talks to the running node"},
		{"node/appfile", "reads the files that describe apps; what runs a script"},
		{"node/bundle", "packs what is deployed"},
		{"node/plaintext", "certificates as editors save them"},
		{"node/project", "reads the folder that is deployed"},
		{"node/passwords", "compares an app as the node stores it"},
		{"node/secretfile", "which files an app file has its secrets from"},
		{"node/certs", "reads the files of a certificate"},
		{"node/config", "settings and their flags; nearest words"},
		{"node/control", "reads the snapshots that it writes"},
		{"node/doctor", "looks at a server on which no node runs"},
		{"node/importer", "reads configurations of other servers"},
		{"node/join", "makes keys, and finds the way to another server's node"},
		{"node/reconcile", "shows which servers would run what"},
		{"node/supervisor/keeper", "forks the node on the main thread, which only main can give"},
		{"node/telemetry", "the keeper logs as the node does"},
		{"store/wholefile", "a context is kept whole or not at all"},
		{"store/spec", "describes the app that a verb starts"},
		{sysUnix, "who listens on a socket, and the end of that process"},
		{"node/supervisor", "in which mode an app runs"},
		{"node/supervisor/tool", "asks systemctl"},
		{"node/screen", "shows what others have written"},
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
	"node": {
		{"node/supervisor", "the environment of the DNS hook"},
		{"node/address", "opens it"},
		{"node/supervisor/privilege", "whether the node may hold addresses"},
		{"balancer", "tells it what peers report"},
		{"mesh", "opens gossip, and reports this server's load"},
		{"mesh/mux", "the peer port, which all pillars share"},
		{"node/api", "serves what the packages below answer"},
		{"node/certs", "opens it"},
		{"node/cluster", "hands it on"},
		{"node/config", "the settings it is given"},
		{"node/control", "opens it"},
		{"node/dataplane", "opens it"},
		{"node/delivery", "opens it"},
		{"node/doctor", "hands it what it looks at"},
		{"node/join", "opens it first"},
		{"node/leader", "hands its tasks to the configuration"},
		{"node/load", "how busy this server is"},
		{"node/supervisor/keeper", "what outlives the node, upgrades"},
		{"node/telemetry", "the root logger and metrics, handed on to everybody"},
		{"node/workers", "opens it"},
		{"store", "opens the configuration"},
		{"store/quorum", "checks that the two fit"},
		{"store/spec", "the app of the command line"},
		{hclog, handedLogger},
		{"node/supervisor/cgroup", "the cores that workers may use"},
		{sysUnix, "access lists of the control socket"},
	},
	"node/address": {
		{"node/api", "reports where the addresses are"},
		{"store/spec", "reads the configuration"},
		{"github.com/mdlayher/netlink", "adds and removes addresses"},
		{sysUnix, "packet sockets for ARP and neighbour discovery"},
		{hclog, handedLogger},
	},
	"node/supervisor/privilege": {
		{sysUnix, "the capabilities of a thread"},
	},
	"node/cluster": {
		{"mesh", "members"},
		{"mesh/mux", "the way to them"},
		{"node/api", "asks them"},
		{"store", "the configuration"},
		{"store/fsm", "commands that are passed on to the leader"},
		{"store/spec", "reads the configuration"},
		{hclog, handedLogger},
	},
	"node/cluster/clustertest": {
		{"store", "a configuration for tests"},
	},
	"node/dataplane/carried": {
		{sysUnix, "locks files"},
	},
	"node/dataplane/rules": {
		{"balancer/proxy/web", "what it makes"},
		{"store/spec", "what it is made of"},
	},
	"node/dataplane": {
		{"mesh", "load records"},
		{"node/dataplane/rules", "what holds in each part of a site"},
		{"node/passwords", "compares what clients of sites say"},
		{"node/rights", "binds sockets as the worker may"},
		{"node/dataplane/carried", "workers that former processes carry connections to"},
		{"balancer", "tells it which workers are ready"},
		{"balancer/datagram", "carries datagrams"},
		{"balancer/proxy", "carries connections"},
		{"balancer/proxy/web", "carries requests"},
		{"node/files", "answers with the files of sites"},
		{"balancer/proxy/relay", "the loops that both work on"},
		{"balancer/proxy/handshake", "tells a peer that requests follow"},
		{"balancer/proxy/nonblock", "dials workers on a loop"},
		{"mesh/mux", "streams to other servers"},
		{"node/api", "tells what is open, and why not"},
		{"node/cluster", "members and configuration"},
		{"node/config", "the settings it is given"},
		{"node/supervisor", "the workers"},
		{"node/supervisor/output", "the logs of requests are kept beside what workers print"},
		{"node/supervisor/keeper", "sockets outlive the node"},
		{"node/supervisor/nodeipc", "translates listen calls of Node workers into listeners"},
		{"node/telemetry", "figures that are read when they are asked for"},
		{"store/fsm", "records addresses that workers ask for"},
		{"store/spec", "reads the configuration"},
		{hclog, handedLogger},
		{armon, handedMetrics},
		{sysUnix, "sockets that workers share, and those that were kept for nobody"},
		{"github.com/fsnotify/fsnotify", "apps remove the files of sockets that others listen on"},
		{"node/supervisor/procfs", "whether a worker is stopped, and what a former run left behind"},
	},
	"node/files": {
		{"node/rights", "reads files as the app's user may"},
		{"node/secretfile", "does not serve those with secrets"},
		{sysUnix, "pairs of sockets"},
	},
	"node/workers": {
		{"node/supervisor/cgroup", "the memory that is free for a wave"},
		{"node/supervisor/keeper", "whether the former process noted the ends of programs"},
		{"node/files", "serves static sites within the node"},
		{"node/rights", "with the rights of their users"},
		{"node/cluster", "the configuration, and the leader"},
		{"node/config", "the settings it is given"},
		{"node/dataplane", "the supervisor, and apps that are gone"},
		{"node/delivery", "the files that workers run on"},
		{"node/reconcile", "the steps from the configuration to the workers"},
		{"node/supervisor", "starts and stops them"},
		{"node/supervisor/output", "what is kept of what they print"},
		{"store", "whether there is a leader"},
		{"store/fsm", "notes what jobs have run"},
		{"store/spec", "what is to run"},
		{hclog, handedLogger},
		{sysUnix, "a clock that nobody sets"},
		{"node/supervisor/clock", "whether a job has missed its time"},
	},
	"node/bundle": {
		{"node/plaintext", "ignore files, as editors save them"},
		{"node/rights", "reads files that another user may replace"},
		{"node/secretfile", "leaves those with secrets behind"},
		{"github.com/PlakarKorp/go-cdc-chunkers", "where contents are cut"},
		{"github.com/PlakarKorp/go-cdc-chunkers/chunkers/fastcdc", "by which rule"},
		{"github.com/git-pkgs/gitignore", "what stays behind"},
		{"github.com/klauspost/compress/zstd", "compresses what travels"},
		{"golang.org/x/sync/errgroup", "packs and unpacks with several processors, until one fails"},
		{sysUnix, "writes out a file system in one call, and times of open files"},
	},
	"node/delivery": {
		{"node/rights", "shares paths in folders of the app's user"},
		{"mesh", "members that may have the files"},
		{"node/api", "asks them, and answers"},
		{"node/bundle", "what the files travel as"},
		{"node/cluster", "the configuration, and the ways to members"},
		{"store/wholefile", "the usage of folders survives a power cut"},
		{"github.com/fsnotify/fsnotify", "shared files that an app has saved"},
		{"node/supervisor", "as whom workers run"},
		{"node/supervisor/output", "names of apps as folders have them"},
		{"node/supervisor/tool", "asks Node.js for its version"},
		{"store/spec", "what is to run"},
		{hclog, handedLogger},
		{sysUnix, "room on disks, and the exchange of a folder for a link"},
		{"golang.org/x/time/rate", "how much is given to others in a second"},
	},
	"node/certs": {
		{"node/supervisor/tool", "runs the DNS hook"},
		{"github.com/libdns/libdns", "the records that certmagic hands to the DNS hook"},
		{sysUnix, "whether the DNS hook can be run"},
		{"mesh/tlsconn", "connections of clients, whose socket can be taken away"},
		{"node/api", "answers operators"},
		{"node/cluster", "the configuration, where certificates are"},
		{"node/join", "the cluster key, which seals them"},
		{"node/plaintext", "certificates as editors save them"},
		{"github.com/caddyserver/certmagic", "names and forms of what is kept, and for which hosts public CAs give certificates"},
		{"github.com/mholt/acmez/v3", "the certificate that answers a CA by TLS, and the request for one"},
		{"github.com/mholt/acmez/v3/acme", "speaks ACME with CAs"},
		{"software.sslmate.com/src/go-pkcs12", "files of Windows that hold a certificate with its key"},
		{"store", "the configuration while this server leads"},
		{"store/fsm", "builds the commands that are proposed"},
		{"store/spec", "reads the configuration"},
		{hclog, handedLogger},
	},
	"node/deployment": {
		{"node/api", "what servers say of themselves"},
		{"node/reconcile", "how long a server may be away; tests roll releases out"},
		{"store/fsm", "the commands that it plans"},
		{"store/spec", "reads the configuration"},
	},
	"node/leader": {
		{"node/deployment", "decides how deployments go on"},
		{"mesh", "which members are up"},
		{"node/api", "what servers say of themselves"},
		{"node/cluster", "members and configuration"},
		{"node/reconcile", "decides whose turn it is, and who has which workers"},
		{"store", "the configuration while this server leads"},
		{"store/fsm", "builds the commands that are proposed"},
		{"store/quorum", "decides who votes"},
		{"store/spec", "reads the configuration"},
		{hclog, handedLogger},
		{armon, handedMetrics},
	},
	"node/join": {
		{"node/address", "a floating address is never advertised"},
		{"mesh", "whether a member is up"},
		{"mesh/admit", "lets servers in that have no key, and asks to be let in"},
		{"mesh/mux", "the peer port and the cluster key"},
		{"node/api", "greets other servers"},
		{"node/cluster", "members and configuration"},
		{"node/config", "the settings it is given"},
		{"store", "whether the data folder holds a configuration"},
		{"store/fsm", "tokens, trust, and secrets that are sealed anew"},
		{"store/spec", "reads the configuration"},
		{hclog, handedLogger},
		{armon, handedMetrics},
		{"store/wholefile", "files of the data folder are replaced whole"},
		{"github.com/gofrs/flock", "one process per data folder, over crashes"},
		{"github.com/hashicorp/go-sockaddr", "chooses the address to advertise when none is given"},
	},
	"node/passwords": {
		{"node/api", "answers operators"},
		{"store/spec", "the apps whose clients give passwords"},
		{"github.com/GehirnInc/crypt", "what htpasswd and openssl have made"},
		{"github.com/GehirnInc/crypt/apr1_crypt", "one of its kinds"},
		{"github.com/GehirnInc/crypt/md5_crypt", "one of its kinds"},
		{"github.com/GehirnInc/crypt/sha256_crypt", "one of its kinds"},
		{"github.com/GehirnInc/crypt/sha512_crypt", "one of its kinds"},
		{"golang.org/x/crypto/bcrypt", "the kind that it makes"},
	},
	"node/control": {
		{"node/deployment", "decides what a deployment consists of"},
		{"node/address", "combines the reports on floating addresses"},
		{"node/passwords", "keeps no password as it was given"},
		{"mesh", "what members are"},
		{"mesh/mux", "asks a server at an address, whoever it is"},
		{"node/api", "the operations, and what they answer with"},
		{"node/audit", "keeps what was changed"},
		{"node/cluster", "asks the other servers"},
		{"node/config", "nearest words"},
		{"node/dataplane", "what is open, and how connections are placed"},
		{"node/join", "keys, and the data folder"},
		{"node/load", "what workers use"},
		{"node/supervisor", "how workers are"},
		{"node/supervisor/keeper", "upgrades"},
		{"node/supervisor/output", "asks for what workers print"},
		{"node/workers", "how many there should be"},
		{"store", "how the agreement stands"},
		{"store/fsm", "builds the commands that are proposed"},
		{"store/spec", "reads the configuration"},
		{hclog, handedLogger},
		{sysUnix, "how much room is left on a disk, and when a file was written"},
		{"node/supervisor/tool", "asks another binary for its version"},
	},
	"node/doctor": {
		{"node/cluster", "asks the other servers whether an app could start"},
		{"balancer/proxy", "what the kernel does not allow"},
		{"mesh", "whether datagrams arrive"},
		{"mesh/mux", "whether connections come about, and with which key"},
		{"node/api", "the operations, and what they answer with"},
		{"node/config", "the settings of a node that does not run"},
		{"node/control", "what status warns of, and its checks of disks and clocks"},
		{"node/dataplane", "the limit on open files"},
		{"node/join", "keys, names and addresses, as at a start"},
		{"node/supervisor", "whether an app could be started"},
		{"node/delivery", "which files an app has written"},
		{"node/rights", "reads the headers of those files"},
		{"node/supervisor/nodeipc", "which programs are Node.js"},
		{"node/supervisor/tool", "asks them for their version"},
		{"store/spec", "what is to run"},
		{sysUnix, "the release of the kernel, and who may write to a folder"},
	},
	"node/api": {
		{"store/spec", "describes apps to the operator"},
		{hclog, handedLogger},
		{armon, handedMetrics},
	},
	"node/audit": nil, // lines in files
	"node/secretfile": {
		{"node/appfile", "parses app files as the command line does"},
		{"store/spec", "which passwords are hashes"},
		{"node/plaintext", "files as editors save them"},
	},
	"node/plaintext": nil, // text
	"node/screen":    nil, // text
	"node/rights": {
		{sysUnix, "the identity of a thread, and files below an open directory"},
	},
	"node/appfile": {
		{"node/rights", "reads a file that the app's user may replace"},
		{"node/plaintext", "files as editors save them"},
		{"node/config", "nearest words"},
		{"store/spec", "what an app of a file becomes"},
		{"go.yaml.in/yaml/v4", "reads YAML files"},
		{"node/supervisor/cgroup", "counts cores"},
		{"node/supervisor/clock", "reads times by the clock"},
		{"node/supervisor/tool", "runs the Node.js that evaluates a file"},
		{"golang.org/x/net/idna", "names of hosts in other scripts"},
	},
	"node/project": {
		{"node/api", "asks what was deployed from a folder, and uploads files"},
		{"node/appfile", "whether a path lies in a folder"},
		{"node/bundle", "the chunks of an upload"},
		{"node/plaintext", "package.json as editors save it"},
		{"store/spec", "the apps of a project"},
	},
	"node/importer": {
		{"store/spec", "whether an app may hold what was found"},
		{"golang.org/x/net/idna", "names of sites in other scripts"},
	},
	"node/config": {
		{"go.yaml.in/yaml/v4", "reads the settings file"},
	},
	"node/load":      nil,
	"node/reconcile": nil,
	"node/supervisor/serves": {
		{"node/supervisor/tool", "runs the command of a check"},
		{"balancer/proxy/nonblock", "resets a socket that the data path owns"},
		{sysUnix, "socket cookies"},
	},
	"node/supervisor": {
		{"node/supervisor/serves", "whether a worker accepts connections now"},
		{"node/supervisor/tool", "describes the command of that check"},
		{"node/supervisor/keeper", "forks the workers, and keeps what outlives the node"},
		{"node/supervisor/nodeipc", "speaks to Node workers"},
		{"node/rights", "what a worker may do with files"},
		{hclog, handedLogger},
		{armon, handedMetrics},
		{"node/supervisor/output", "keeps what workers print"},
		{"github.com/fsnotify/fsnotify", "files whose change replaces workers"},
		{"node/supervisor/cgroup", "keeps workers in groups of their own"},
		{"node/supervisor/clock", "when workers are to be replaced"},
		{"node/supervisor/globs", "which files replace them"},
		{"node/supervisor/procfs", "where they listen, and what they have left behind"},
		{sysUnix, "subreaper, process groups, descriptors of workers"},
	},
	"node/supervisor/cgroup": {
		{sysUnix, "the affinity of this process, and the end of others"},
	},
	"node/supervisor/clock": {
		{"github.com/netresearch/go-cron", "the times of a pattern"},
	},
	"node/supervisor/globs": nil,
	"node/supervisor/procfs": {
		{sysUnix, "descriptors of other processes, and their end"},
	},
	"node/supervisor/tool": {
		{"node/supervisor/privilege", "tools do not inherit the node's capabilities"},
		{sysUnix, "drops privileges for the commands of apps"},
	},
	"node/supervisor/output": {
		{"node/rights", "writes log files in folders of the app's user"},
		{"github.com/klauspost/compress/gzip", "compresses finished files"},
		{hclog, handedLogger},
		{armon, handedMetrics},
		{sysUnix, "sizes of pipes, and an epoll descriptor of its own: the runtime's poller is woken by every write"},
	},
	"node/supervisor/keeper": {
		{"node/supervisor/privilege", "workers do not inherit the node's capabilities"},
		{hclog, handedLogger},
		{sysUnix, "passes descriptors, waits for children"},
		{"github.com/coreos/go-systemd/v22/daemon", "tells systemd how it stands"},
	},
	"node/supervisor/nodeipc": {
		{sysUnix, "passes sockets to workers"},
		{"store/wholefile", "the preload script is replaced whole"},
	},
	"node/telemetry": {
		{hclog, "makes the root logger"},
		{armon, "makes the metrics instance"},
		{armonProm, "its Prometheus sink"},
		{successor, "takes in what raft and memberlist emit"},
		{"github.com/prometheus/client_golang/prometheus", "the registry behind /metrics"},
		{"github.com/prometheus/client_golang/prometheus/promhttp", "serves /metrics"},
		{"github.com/prometheus/client_model/go", "series under their standard names"},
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
	"e2e/smoke": nil, // the short end-to-end tests
	"e2e/fixture": {
		{"e2e/lab", "the binary, and the apps of the tests"},
	},
	"e2e/traffic": {
		{"e2e/lab", "hosts, nodes and clients"},
		{"e2e/bench/load", "requests that are sent once and followed one by one"},
	},
	"e2e/suite": {
		{"e2e/traffic", "asks whether an app serves"},
		{"e2e/fixture", "scripts and programs"},
		{sysUnix, "gives a flood the lowest priority"},
		{"e2e/lab", "hosts, nodes, clients and faults"},
		{"node/api", "reads what the control API answers, with its own types"},
		{"golang.org/x/net/http2", "floods of frames"},
	},
	"e2e/project": {
		{"e2e/suite", "a folder that is deployed"},
		{"e2e/traffic", "asks whether an app serves"},
		{"e2e/fixture", "files"},
		{"e2e/lab", "nodes"},
	},
	"e2e/arch": nil, // reads the source, imports nothing of it
	"e2e/lab": {
		{"node/api", "reads what the command line answers, with its own types"},
		{"e2e/lab/wire", "cables that delay, lose and cut"},
		{sysUnix, "makes hosts of network namespaces"},
	},
	"e2e/lab/wire": {
		{sysUnix, "makes TAP devices in namespaces"},
	},
	"e2e/random": {
		{"e2e/lab", "hosts, nodes, clients and faults"},
		{"node/api", "reads what the control API answers, with its own types"},
		{"store/spec", "reads the configuration that apps have"},
	},
	"e2e/bench": {
		{"e2e/bench/contender", "supervisors that are compared"},
		{"e2e/bench/front", "load balancers that are compared"},
		{"e2e/bench/load", "the requests"},
	},
	"e2e/bench/front": {
		{"e2e/bench/contender", "finds processes and runs command lines"},
	},
	"e2e/bench/contender": nil, // drives meshnode and PM2 through their command lines
	"e2e/bench/load":      nil, // plain HTTP on plain connections
	"e2e/demo":            nil, // uses meshnode as an operator does, through the command line
	"e2e/demo/goapp":      nil, // its app where there is no Node.js
	"e2e/apps/program":    nil, // stands for any server that is no Node.js
	"e2e/apps/witness":    nil, // the same, which says of itself what the random test asks for
}

// maybe are rooms that need not exist.
var maybe = []string{"e2e/lab", "e2e/lab/wire"}
