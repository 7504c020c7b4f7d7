package arch

import (
	"go/ast"
	"slices"
	"strings"
)

var confinementRules = []rule{{"confined imports", checkConfinedImports}, {"confined calls", checkConfinedCalls}, {"plain tcp", checkPlainTCP}}

// Paths of libraries that several rules name.
const (
	hclog     = "github.com/hashicorp/go-hclog"
	armon     = "github.com/armon/go-metrics"
	armonProm = "github.com/armon/go-metrics/prometheus"
	successor = "github.com/hashicorp/go-metrics"
	raft      = "github.com/hashicorp/raft"
	gossip    = "github.com/hashicorp/memberlist"
	sysUnix   = "golang.org/x/sys/unix"
)

// confined is something that only some packages may use.
type confined struct {
	what     []string // import paths, or "path.Name" of functions; "path..." for a path and all below it
	packages []string // "x/..." for a package and all below it; nil = nobody
	tests    bool     // tests of every package may
	why      string
}

var confinedImports = []confined{
	{[]string{gossip + "..."}, []string{"mesh"}, false, "gossip could be replaced by changing one package"},
	{[]string{raft}, []string{"store", "store/raftlog", "e2e/long/faults"}, false,
		"so could the agreement; a test plays a server that lies"},
	{[]string{"github.com/hashicorp/raft-boltdb...", "go.etcd.io/bbolt...", "github.com/boltdb..."}, []string{"store/raftlog"}, false, "and the store on disk"},
	{[]string{"os/exec"}, []string{"node/workers/supervisor", "node/host/processes/tool", "node/workers/tasks", "cmd/meshnode/connect",
		"cmd/meshnode/display/dashboard", "node/databases/engine", "e2e/..."}, true,
		"only the supervisor starts workers, on the main thread, with a parent-death signal; tools, tasks and ssh end with their caller"},
	{[]string{"os/signal"}, []string{"cmd/meshnode", "cmd/meshnode/cli", "cmd/meshnode/local", "e2e/cmd/demo", "e2e/bench", "e2e/cmd/pool",
		"node/workers/supervisor/keeper"}, false,
		"only a main program is told to stop by signals, below it a context ends; signals also tell of children, windows and pipes"},
	{[]string{"github.com/mdlayher...", "github.com/jsimonetti..."},
		[]string{"balancer/tcp/sockdiag", "node/traffic/address", "node/cluster/advertise"}, false,
		"one package asks the kernel about sockets, two about addresses"},
	{[]string{"github.com/prometheus/procfs"}, []string{"node/host/processes/procfs"}, false, "other processes are read in one place"},
	{[]string{"github.com/miekg/dns"}, []string{"node/traffic/nameserver", "node/host/dns", "e2e/..."}, true,
		"one package answers DNS queries, and one asks"},
	{[]string{"github.com/pires..."}, []string{"balancer/tcp"}, false, "connections come in and go out in one place"},
	{[]string{successor + "...", armonProm, "github.com/prometheus/client_golang...", "github.com/prometheus/client_model...",
		"github.com/prometheus/common..."}, []string{"node/telemetry", "e2e/suites/usage/cli"}, false,
		"one package configures metrics; a test reads them as Prometheus does"},
	{[]string{"go.yaml.in..."}, []string{"node/portable/config", "node/portable/appfile"}, false,
		"the settings file and app files; nobody else reads what people write"},
	{[]string{"github.com/gofrs/flock"}, []string{"node/cluster/join", "cmd/meshnode/servers/setup", "e2e/lab/binaries"}, false,
		"the data folder is locked in one place; set-ups of a server take turns, and so do the builds of tests"},
	{[]string{"crypto/tls", "crypto/x509", "crypto/ecdsa", "crypto/ed25519", "crypto/hkdf"},
		[]string{"mesh/peerport", "mesh/tlsconn", "node/traffic/dataplane/certs", "node/portable/config/certfile",
			"node/databases/replicas", "e2e/bench/front",
			"e2e/lab", "e2e/support/suite", "e2e/support/fixture", "e2e/suites/servers/random", "e2e/lab/machines", "e2e/lab/internet"},
		true,
		"one package holds the keys of the cluster, one the certificates of the sites that apps serve, " +
			"and both leave the connection to a third; the benchmark makes some for HAProxy, and the lab for sites"},
	{[]string{"github.com/caddyserver/certmagic...", "github.com/mholt/acmez..."}, []string{"node/traffic/dataplane/certs"}, false,
		"CAs are asked in one place, and the library could be replaced there"},
	{[]string{"software.sslmate.com..."}, []string{"node/portable/config/certfile"}, true, "files of certificates are read in one place"},
	{[]string{"net/http"}, []string{"node/portable/api", "node/telemetry", "node/workers/supervisor", "node/workers/supervisor/serves",
		"node/traffic/dataplane/files",
		"node/databases/replicas", "node/traffic/dataplane/purges", "balancer/web/http2/wstest",
		"node/traffic/dataplane/certs", "node/monitor/notify", "node/workers/nodejs", "cmd/meshnode/cli",
		"cmd/meshnode/display/dashboard", "e2e/..."},
		true,
		"the control API, purges, metrics, health checks, files, CAs, webhooks, downloads and the page; requests of apps are read by " +
			"balancer/web"},
	{[]string{"expvar", "net/http/pprof"}, nil, false, "they open the process through a global handler"},
	{[]string{"log", "log/slog"}, []string{"mesh"}, true, "memberlist writes to the standard library's logger; all else goes through the logger that is handed in"},
	{[]string{"C"}, nil, false, "one static binary"},
	{[]string{"unsafe"}, []string{"balancer/relay/nonblock", "mesh"}, false,
		"Go's memory safety; system calls past the scheduler take addresses, and memberlist does not export a queue that loses messages"},
	{[]string{"plugin", "embed"}, []string{"node/workers/supervisor/nodeipc", "cmd/meshnode/display/dashboard"}, false,
		"the preload script and the page are the only embedded files"},
	{[]string{"testing..."}, []string{"e2e/...", "node/host/waittest"}, true, "no test code in the binary"},
	{[]string{"github.com/google/go-cmp...", "go.uber.org/goleak", module + "/mesh/meshtest",
		module + "/node/cluster/clustertest", module + "/node/host/waittest", module + "/node/portable/api/apitest",
		module + "/node/copies/copiestest",
		module + "/balancer/web/http1/vectors"}, nil, true, "it is for tests"},
	{[]string{"github.com/anishathalye/porcupine"}, []string{"e2e/suites/servers/random"}, true, "it is for tests"},
	{[]string{"math/rand"}, nil, true, "math/rand/v2 took its place"},
	{[]string{"io/ioutil"}, nil, false, "os and io took its place"},
}

var confinedCalls = []confined{
	{[]string{"os.Exit"}, []string{"cmd/meshnode", "cmd/meshnode/local", "e2e/..."}, true,
		"deferred work is lost; errors are returned to main"},
	{[]string{hclog + ".New", hclog + ".Default", hclog + ".L", hclog + ".SetDefault"}, []string{"node/telemetry"}, true, "one root logger"},
	{[]string{armon + ".New", armon + ".NewGlobal", armon + ".Default", armon + ".NewInmemSink", armon + ".NewStatsdSink", armon + ".NewStatsiteSink",
		armon + ".IncrCounter", armon + ".SetGauge", armon + ".AddSample", armon + ".MeasureSince"}, []string{"node/telemetry"}, true, "one metrics instance, handed in"},
	{[]string{"os.Getenv", "os.LookupEnv", "os.Environ"},
		[]string{"cmd/meshnode", "cmd/meshnode/cli", "cmd/meshnode/local", "node/workers/supervisor", "e2e/..."}, true,
		"settings come through node/portable/config, which is handed the environment; workers inherit it"},
	{[]string{"os.Chdir", "os.Setenv", "os.Unsetenv", "os.Clearenv"}, nil, false, "they change the whole process"},
	{[]string{"time.Tick"}, []string{"e2e/..."}, true, "a ticker with an owner that stops it"},
	{[]string{"net/http.Get", "net/http.Post", "net/http.Handle", "net/http.HandleFunc", "net/http.ListenAndServe"}, []string{"e2e/..."}, true, "no shared client or handler, and time limits everywhere"},
	{[]string{"fmt.Print", "fmt.Println", "fmt.Printf"}, []string{"e2e/..."}, false, "what an operator reads goes through the writer that is handed in"},
}

func checkConfinedImports(tree *sourceTree) []string {
	var out []string
	for _, s := range tree.sources {
		for _, i := range s.file.Imports {
			for _, c := range confinedImports {
				if c.names(pathOf(i)) && !c.allows(s) {
					out = append(out, tree.at(i, "%s may not import %s: %s", s.dir, pathOf(i), c.why))
				}
			}
		}
	}
	return out
}

func checkConfinedCalls(tree *sourceTree) []string {
	var out []string
	for _, s := range tree.sources {
		imports := importsOf(s)
		ast.Inspect(s.file, func(n ast.Node) bool {
			e, ok := n.(ast.Expr)
			if !ok {
				return true
			}
			pkg, name, ok := named(imports, e)
			if !ok {
				return true
			}
			for _, c := range confinedCalls {
				if slices.Contains(c.what, pkg+"."+name) && !c.allows(s) {
					out = append(out, tree.at(n, "%s may not use %s.%s: %s", s.dir, pkg, name, c.why))
				}
			}
			return true
		})
	}
	return out
}

func (c confined) names(p string) bool {
	return slices.ContainsFunc(c.what, func(w string) bool {
		prefix, open := strings.CutSuffix(w, "...")
		return p == w || open && (p == strings.TrimSuffix(prefix, "/") || strings.HasPrefix(p, strings.TrimSuffix(prefix, "/")+"/"))
	})
}

func (c confined) allows(s source) bool { return under(s.dir, c.packages) || c.tests && s.test }

// checkPlainTCP finds sockets that Go would open with MPTCP: workers cannot use those, and they cannot be steered.
func checkPlainTCP(tree *sourceTree) []string {
	var out []string
	each(tree, func(s source) bool { return !s.test && !under(s.dir, []string{"e2e/..."}) }, func(s source, f *ast.FuncDecl) {
		imports := importsOf(s)
		body := s.text[tree.set.Position(f.Pos()).Offset:tree.set.Position(f.End()).Offset]
		plain := strings.Contains(body, "SetMultipathTCP(false)") || strings.Contains(body, `"unix"`) && !strings.Contains(body, `"tcp`)
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				pkg, name, ok := named(imports, n.Fun)
				if !ok || pkg != "net" || !slices.Contains([]string{"Listen", "ListenTCP", "Dial", "DialTCP", "DialTimeout"}, name) || len(n.Args) == 0 {
					break
				}
				if network, ok := literal(n.Args[0]); !ok || strings.HasPrefix(network, "tcp") {
					out = append(out,
						tree.at(n, "net.%s opens MPTCP sockets; use a net.ListenConfig or net.Dialer with SetMultipathTCP(false)", name))
				}
			case *ast.SelectorExpr:
				if pkg, name, ok := named(imports, n); ok && pkg == "net" && (name == "ListenConfig" || name == "Dialer") && !plain {
					out = append(out, tree.at(n, "this net.%s lacks SetMultipathTCP(false)", name))
				}
			}
			return true
		})
	})
	return out
}
