package arch

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var moduleRules = []rule{{"modules", checkModules}, {"versions", checkVersions}}

// modules are the direct dependencies, each with the reason that it is not written here.
var modules = map[string]string{
	"github.com/armon/go-metrics":           "metrics, as the owner asked",
	"github.com/caddyserver/certmagic":      "names and forms in which certificates by ACME are kept since the first release, and the habits of CAs",
	"github.com/mholt/acmez/v3":             "ACME, step by step",
	"software.sslmate.com/src/go-pkcs12":    "PKCS#12 files with the ciphers of all releases of Windows and OpenSSL",
	"github.com/cilium/ebpf":                "assembles and loads the program that chooses among sockets, without a compiler",
	"github.com/coreos/go-systemd/v22":      "systemd's protocol for readiness and watchdog",
	"github.com/fsnotify/fsnotify":          "which files have changed",
	"github.com/gofrs/flock":                "a lock that dies with its process",
	"github.com/anishathalye/porcupine":     "tests: whether a history could have happened one after the other",
	"github.com/google/go-cmp":              "tests: readable differences",
	"github.com/google/renameio/v2":         "files replaced whole, also over a power cut",
	"github.com/GehirnInc/crypt":            "hashes of passwords in files that htpasswd and openssl have made",
	"golang.org/x/crypto":                   "bcrypt",
	"github.com/hashicorp/go-hclog":         "logs, in the form that raft writes",
	"github.com/hashicorp/go-metrics":       "where memberlist emits; bridged into ours",
	"github.com/hashicorp/memberlist":       "gossip",
	"github.com/hashicorp/raft":             "agreement",
	"github.com/hashicorp/raft-boltdb/v2":   "raft's log on disk",
	"github.com/klauspost/compress":         "gzip for half the processor time that the standard library's takes, and zstd",
	"github.com/jackc/pgx/v5":               "the built-in check of PostgreSQL, with its ways to log in",
	"github.com/gomodule/redigo":            "checks and replicas of Redis: one plain connection, without a pool or retries of its own",
	"github.com/go-sql-driver/mysql":        "the built-in check of MariaDB and MySQL",
	"github.com/mdlayher/netlink":           "sock_diag: the state of sockets that workers hold; rtnetlink: floating addresses",
	"github.com/pires/go-proxyproto":        "the two forms of PROXY protocol headers, with their odd corners",
	"github.com/PlakarKorp/go-cdc-chunkers": "cuts files where their content says so, as FastCDC does",
	"github.com/git-pkgs/gitignore":         "the rules of .gitignore, with git's own tests",
	"github.com/Masterminds/semver/v3":      "ranges of versions as npm writes them, for engines and .nvmrc",
	"golang.org/x/sync":                     "goroutines that end with the first failure",
	"golang.org/x/time":                     "a limit on bytes per second",
	"github.com/prometheus/client_golang":   "/metrics in the form that everybody scrapes",
	"github.com/prometheus/client_model":    "gives series that go-metrics names their standard names",
	"github.com/prometheus/procfs":          "what /proc says of processes; the Prometheus client links it anyway",
	"github.com/jsimonetti/rtnetlink/v2":    "the kernel's messages about addresses and routes",
	"github.com/netresearch/go-cron":        "patterns of times, over the changes of the clock",
	"go.etcd.io/bbolt":                      "looks at raft's log before it is opened for writing",
	"go.uber.org/goleak":                    "tests: no goroutine left behind",
	"golang.org/x/net":                      "names of hosts in other scripts, as browsers send them; HPACK for HTTP/2; links of a page",
	"go.yaml.in/yaml/v4":                    "the settings file and app files",
	"golang.org/x/term":                     "raw mode and size of the operator's terminal, on Linux and macOS",
	"github.com/hashicorp/yamux":            "many connections through one ssh",
	"github.com/minio/minio-go/v7":          "S3, with the habits of its many providers",
	"github.com/bmatcuk/doublestar/v4":      "the globs of watch and ignore_watch",
	"github.com/miekg/dns":                  "DNS messages, for the cluster's own name; memberlist links it anyway",
	"filippo.io/age":                        "encrypts snapshots and off-site backups as a stream, in a format that a common tool opens",
	"golang.org/x/text":                     "reads a dump in UTF-16 as a stream",
	"github.com/maypok86/otter/v2":          "decides which responses stay in memory",
	"github.com/andybalholm/brotli":         "the encoding in which browsers get the smallest files",
	"golang.org/x/sys":                      "system calls that syscall lacks",
}

// checkModules compares what go.mod requires directly, what is imported, and the list above.
func checkModules(tree *sourceTree) []string {
	var out []string
	required := directly(tree.files["go.mod"])
	imported := make(map[string]bool)
	for _, s := range tree.sources {
		for _, i := range s.file.Imports {
			if p := pathOf(i); !standard(p) && !strings.HasPrefix(p, module+"/") {
				imported[owner(p, required)] = true
			}
		}
	}
	for _, m := range slices.Sorted(maps.Keys(required)) {
		switch direct := !required[m].indirect; {
		case direct && !imported[m]:
			out = append(out, "go.mod: nothing imports "+m)
		case direct && modules[m] == "":
			out = append(out, "go.mod: "+m+" is not in the list of dependencies with a reason")
		case !direct && imported[m]:
			out = append(out, "go.mod: "+m+" is imported directly, and marked indirect")
		}
	}
	for m := range modules {
		if !imported[m] {
			out = append(out, "list of dependencies: nothing imports "+m)
		}
	}
	slices.Sort(out)
	return out
}

type requirement struct {
	version  string
	indirect bool
}

// directly reads the require lines of go.mod.
func directly(text string) map[string]requirement {
	out := make(map[string]requirement)
	block := ""
	for line := range strings.Lines(text) {
		line, comment, _ := strings.Cut(strings.TrimSpace(line), "//")
		f := strings.Fields(line)
		switch {
		case len(f) == 2 && f[1] == "(":
			block = f[0]
		case len(f) == 1 && f[0] == ")":
			block = ""
		case block == "require" && len(f) == 2:
			out[f[0]] = requirement{f[1], strings.TrimSpace(comment) == "indirect"}
		case len(f) == 3 && f[0] == "require":
			out[f[1]] = requirement{f[2], strings.TrimSpace(comment) == "indirect"}
		}
	}
	return out
}

// owner is the required module that a package belongs to.
func owner(pkg string, required map[string]requirement) string {
	best := ""
	for m := range required {
		if (pkg == m || strings.HasPrefix(pkg, m+"/")) && len(m) > len(best) {
			best = m
		}
	}
	return best
}

// oldest are the versions below which a dependency is not taken, and why.
var oldest = map[string]requirementReason{
	"github.com/hashicorp/memberlist": {"v0.7.0", "older ones unpack without bound"},
}

// approved are the only versions that a dependency may have.
var approved = map[string]string{
	"github.com/hashicorp/raft":           "v1.7.3",
	"github.com/hashicorp/raft-boltdb/v2": "v2.3.1",
}

// allowedReplace is the one replacement; go.mod says why it is needed.
const allowedReplace = "replace " + successor + " => " + successor + " v0.6.0\n"

type requirementReason struct{ version, why string }

func checkVersions(tree *sourceTree) []string {
	var out []string
	text := tree.files["go.mod"]
	required := directly(text)
	for m, o := range oldest {
		if have := required[m].version; older(have, o.version) {
			out = append(out, fmt.Sprintf("go.mod: %s %s is older than %s: %s", m, have, o.version, o.why))
		}
	}
	for m, version := range approved {
		if have := required[m].version; have != version {
			out = append(out, fmt.Sprintf("go.mod: %s %s is not approved; use %s", m, have, version))
		}
	}
	if regexp.MustCompile(`(?m)^(exclude|replace)\b`).MatchString(strings.Replace(text, allowedReplace, "", 1)) {
		out = append(out, "go.mod: go install refuses a module with exclude or replace")
	}
	slices.Sort(out)
	return out
}

// older compares versions of the form v1.2.3 by number.
func older(a, b string) bool {
	x, y := numbers(a), numbers(b)
	return slices.Compare(x, y) < 0
}

func numbers(version string) []int {
	version, _, _ = strings.Cut(strings.TrimPrefix(version, "v"), "-")
	var out []int
	for part := range strings.SplitSeq(version, ".") {
		n, err := strconv.Atoi(part)
		if err != nil {
			n = -1
		}
		out = append(out, n)
	}
	return out
}
