package arch

// anySuite stands in testTable for each folder that has a suite_test.go. Such a folder needs no row in table.
const anySuite = "e2e/*"

// testTable says what tests may import beyond their room's own rows. "" stands for every room.
var testTable = map[string][]uses{
	"": {
		{goCmp, "readable differences"},
		{goleak, "no goroutine left behind"},
		{hclog, "a quiet logger to hand in"},
		{armon, "a metrics instance to hand in"},
		{sysUnix, "looks at sockets and processes from the kernel's side"},
	},
	"balancer/proxy":    {{"node/supervisor/nodeipc", "a real Node.js worker"}},
	"mesh":              {{"mesh/meshtest", "a network that can lose and part"}},
	"store":             {{"github.com/anishathalye/porcupine", "whether a history could have happened one after the other"}},
	"store/raftlog":     {{armon, handedMetrics}},
	"node":              {{"node/cluster/clustertest", clusterOfOne}, {"store/fsm", "builds commands"}},
	"node/workers":      {{"node/cluster/clustertest", clusterOfOne}},
	"node/cluster/join": {{"node/cluster/clustertest", clusterOfOne}},
	"node/dataplane/certs": {{"node/cluster/clustertest", clusterOfOne}, {"mesh", "members"}, {"mesh/mux", "makes a cluster key"},
		{"node/config/certfile", "reads what is imported"}, {"software.sslmate.com/src/go-pkcs12", "writes files of Windows"}},
	"node/control": {{"node/cluster/clustertest", clusterOfOne}, {"balancer/stats", "what peers report"},
		{"node/telemetry/history", "merges it"}},
	"node/dataplane":        {{"node/cluster/clustertest", clusterOfOne}},
	"cmd/meshnode/importer": {{"node/config/appfile", "reads what comes out"}},
	"node/control/doctor":   {{"node/host/cgroup", "why limits cannot be kept"}},
	"e2e/services":          {{"github.com/jackc/pgx/v5/pgconn", "a real client"}, {"github.com/gomodule/redigo/redis", "a real client"}},
	"e2e/capacity":          {{"node/telemetry/capacity", "the figure of a simulated day"}},
	"e2e/smoke":             {{"e2e/lab", "hosts, nodes and clients"}},
	anySuite: {
		{"e2e/suite", "what suites share"},
		{"e2e/project", "several apps and a migration"},
		{"e2e/traffic", "requests and load"},
		{"e2e/fixture", "scripts, app files and programs"},
		{"golang.org/x/net/dns/dnsmessage", "plays a name server"},
		{"golang.org/x/net/http2", "floods of frames, and WebSockets on streams"},
		{"golang.org/x/net/http2/hpack", "tests write the metadata of calls"},
		{"node/api", "reads what the control API answers, with its own types"},
		{"mesh/mux", "plays a server that lies, with a certificate that is in order"},
		{raft, "says what such a server says"},
		{"e2e/lab", "hosts, nodes, clients and faults"},
		{"node/config/appfile", "which options hold a path"},
		{"e2e/lab/wire", "rules of bad cables"},
		{"e2e/bench/load", "requests that are sent once and followed one by one"},
		{"github.com/prometheus/client_golang/prometheus/testutil/promlint", "the rules for names of metrics"},
	},
}
