package intruder

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// Server is one server with a running node.
type Server struct {
	T *testing.T
	// Shell runs lines as root on the server.
	Shell func(script string) (string, error)
	// Program is meshnode, DataDir its data folder, and Folder a copy of testdata that all users may read.
	Program, DataDir, Folder string
	// IsService means that systemd runs the node, with at most 300 processes per user, on a server with 1 GB of memory.
	IsService bool
}

// attempts are the names in try.js.
var attempts = []string{"read the cluster key", "read the store with the certificates", "list packed releases", "read code", "read uploads",
	"write uploads", "read a home", "read temporary files", "read logs", "read variables", "use the socket", "signal the node",
	"signal the keeper", "signal a worker", "have the key served", "have uploads served", "have files served through /proc"}

var serviceAttempts = []string{"see processes", "ask systemd for processes", "use up processes"}

// origins maps each context in which try.js can run to the command that triggers it.
var origins = map[string]string{
	"a worker": `node -e "http.get({host: '127.0.0.1', path: '/try', headers: {host: 'blog.test'}}, ` +
		`(r) => r.pipe(process.stdout))"`,
	"exec":              "meshnode exec blog -- node try.js",
	"an install script": `sed -i "s/1\.0\.[0-9]*/1.0.$$/" package.json; meshnode deploy -settle 0 -build-on server`,
}

func (s Server) try(script string) (string, error) {
	return s.Shell(fmt.Sprintf(`set -e; export MESHNODE_DATA_DIR=%s; meshnode() { %s "$@" </dev/null; }; cd %s/blog; %s`,
		s.DataDir, s.Program, s.Folder, script))
}

func (s Server) must(script string) string {
	s.T.Helper()
	out, err := s.try(script)
	if err != nil {
		s.T.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// selectAttempts waits until all workers are ready, then writes the list of attempts for try.js.
func (s Server) selectAttempts(names ...string) {
	s.T.Helper()
	lab.Eventually(s.T, time.Minute, func() error {
		_, err := s.try(`meshnode list -json >../list; [ "$(grep -c '"ready"' ../list)" = "$(grep -c '"status"' ../list)" ]`)
		return err
	})
	list := strings.ReplaceAll(fmt.Sprintf("%q", names), `" "`, `", "`)
	s.must(fmt.Sprintf(`node=$(cat %[1]s/lock); printf '{"data": %[1]q, "program": %q, "attempts": %s, "node": %%d, "keeper": %%d}' \
		$node $(ps -o ppid= -p $node) >../order`, s.DataDir, s.Program, list))
}

// TryAll makes each attempt from each origin. It expects all of them to be refused, or all to succeed.
func (s Server) TryAll(refused bool) {
	s.T.Helper()
	s.must("echo " + s.Folder + "/order >order-path; cd ../shop; TOKEN=secret meshnode deploy -settle 0")
	s.selectAttempts()
	s.must(origins["an install script"])
	names, want := attempts, map[bool]string{true: "refused", false: "done"}[refused]
	if s.IsService {
		names = slices.Concat(names, serviceAttempts)
	}
	for _, origin := range slices.Sorted(maps.Keys(origins)) {
		s.selectAttempts(append(slices.Clip(names), "redirect the log")...)
		out := s.must(origins[origin])
		wrong := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.Contains(out, name+": "+want) })
		if len(wrong) > 0 {
			s.T.Errorf("from %s, these are not %s: %q\n%s", origin, want, wrong, out)
		}
		if !strings.Contains(out, "redirect the log: done") || s.writesLogToShop() == refused {
			s.T.Errorf("from %s, having the node write to the shop's uploads is not %s", origin, want)
		}
		isLimited := refused || origin == "an install script" // a build has a limit on memory without isolation too
		if s.IsService && s.losesNodeToMemory(origins[origin]) == isLimited {
			s.T.Errorf("from %s, stopping the node by using up memory is not %s", origin, want)
		}
	}
}

// writesLogToShop makes the node reopen the blog's log, and reports whether the log ended up in the shop's uploads. It then removes the
// link that redirected the log.
func (s Server) writesLogToShop() bool {
	s.must("meshnode stop blog; meshnode start -settle 1s blog; meshnode stop blog")
	_, err := s.try("rm " + s.DataDir + "/shared/shop/uploads/blog*.log")
	s.must("rm " + s.DataDir + "/shared/blog/logs; meshnode start -settle 1s blog")
	return err == nil
}

func (s Server) losesNodeToMemory(command string) bool {
	s.selectAttempts("use up memory")
	before := s.must("cat " + s.DataDir + "/lock")
	_, _ = s.try(command) // the OOM killer may end any part of it
	s.selectAttempts()
	return s.must("cat "+s.DataDir+"/lock") != before
}
