package stateful

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// storeServer keeps a file with its own name as content at each path that is posted. Its start builds the program that has its version.
const storeServer = `const fs = require('fs'), path = require('path'), built = './%s/version.js';
fs.mkdirSync(path.dirname(built), { recursive: true });
fs.writeFileSync(built + process.pid, 'require("../package.json"); module.exports = "%d"');
fs.renameSync(built + process.pid, built);
const version = require(built);
require('http').createServer((q, r) => {
  const name = '.' + q.url;
  if (q.url === '/') return r.end(version);
  if (q.method === 'POST') { fs.mkdirSync(path.dirname(name), { recursive: true }); fs.writeFileSync(name, q.url); }
  r.statusCode = fs.existsSync(name) ? 200 : 404;
  r.end(r.statusCode === 200 ? fs.readFileSync(name) : 'missing');
}).listen(process.env.PORT);`

// writer runs an app that writes files with random names, on a cluster that grows and is restored.
type writer struct {
	*sample
	random   *rand.Rand
	onlyLogs bool
	output   string // the folder that the app builds
	hosts    int    // that have been used
	files    []string

	version, former int // former is 0 if no rollback is possible
	versions        int
}

func TestEveryWrittenFileIsKept(t *testing.T) {
	lab.NeedNode(t)
	seeds := uint64(2)
	if suite.Full() {
		seeds = 12
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			lab.Beside(t)
			w := newWriter(t, seed)
			steps := []func(){w.release, w.release, w.release, w.rollBack, w.rollBack, w.join, w.restore}
			w.random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
			for _, step := range append(steps, w.release) {
				w.write()
				step()
				w.check()
			}
		})
	}
}

func newWriter(t *testing.T, seed uint64) *writer {
	l := lab.New(t, 4)
	w := &writer{random: rand.New(rand.NewPCG(seed, 140)), onlyLogs: seed%3 == 1}
	w.sample = &sample{Shop: suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), "shop")}, sampleCluster: sampleCluster{lab: l}, name: "shop"}
	w.output = w.word()
	w.join()
	w.release()
	if !w.onlyLogs {
		w.post("/" + w.word() + "/" + w.word())
	}
	return w
}

func (w *writer) word() string { return "x" + strconv.FormatUint(w.random.Uint64N(1<<30), 36) }

// choose returns one of the words, or a random one for a question mark.
func (w *writer) choose(words string) string {
	all := strings.Fields(words)
	return strings.ReplaceAll(all[w.random.IntN(len(all))], "?", w.word())
}

func (w *writer) write() {
	const folders = "? ? ? .? data logs cache tmp public dist lib vendor coverage uploads sites"
	for range 6 {
		name := w.word() + w.choose(".? .? .json .log .log.1 .js .ts .css .map .html .tmp .db .cache .png -journal ~")
		if w.onlyLogs {
			name = w.word() + ".log"
		}
		for range w.random.IntN(3) {
			folder := w.choose(folders)
			isOutput := slices.Contains([]string{".js", ".ts"}, path.Ext(name)) && strings.Contains("cache tmp dist lib", folder)
			isOutput = isOutput || (folder == "cache" && strings.Contains(".css .map .html", path.Ext(name)))
			if !isOutput && (folder != "uploads" || !w.onlyLogs) {
				name = path.Join(folder, name)
			}
		}
		w.post("/" + name)
	}
}

func (w *writer) post(name string) {
	_, _, err := w.send(w.nodes[w.random.IntN(len(w.nodes))], http.MethodPost, name, "")
	if err != nil {
		w.T.Fatalf("%s: %v", name, err)
	}
	w.files = append(w.files, name)
}

func (w *writer) release() {
	w.versions++
	w.former, w.version = w.version, w.versions
	w.rewrite(fmt.Sprintf(storeServer, w.output, w.version))
	w.deploySite()
}

func (w *writer) rollBack() {
	if w.former != 0 {
		w.run("rollback shop")
		w.version, w.former = w.former, 0
	}
}

func (w *writer) join() {
	w.hosts++
	host := w.lab.Host(w.hosts)
	seed := host.IP
	if len(w.nodes) > 0 {
		seed = w.nodes[0].IP
	}

	w.nodes = append(w.nodes, host.Start("-join", seed+":7946", "-cores", "2"))
	w.N = w.nodes[0]
	for _, n := range w.nodes {
		n.Voters(30*time.Second, len(w.nodes), 1)
	}
}

// restore replaces all servers by new ones.
func (w *writer) restore() {
	file := filepath.Join(w.T.TempDir(), "backup.snap")
	w.N.Must("snapshot", "save", file)
	old := w.nodes
	for _, n := range old {
		n.Kill()
	}

	w.nodes, w.former = nil, 0
	for range old {
		w.join()
	}
	w.run("snapshot restore -yes " + file)
}

func (w *writer) check() {
	for _, n := range w.nodes {
		lab.Eventually(w.T, time.Minute, func() error {
			got, _, err := w.send(n, http.MethodGet, "/", "")
			if got != strconv.Itoa(w.version) {
				return fmt.Errorf("the app runs version %q, want %d: %w", got, w.version, err)
			}
			return nil
		})
	}
	if w.onlyLogs {
		w.checkLogs()
		return
	}

	for i, name := range slices.Concat(w.files, w.files) {
		n := w.nodes[(i+i/len(w.files))%len(w.nodes)]
		if got, _, err := w.send(n, http.MethodGet, name, ""); got != name {
			w.T.Fatalf("%s through %s: %q, %v", name, n.Name, got, err)
		}
	}
}

// checkLogs expects each file on some server, and the app on all of them.
func (w *writer) checkLogs() {
	w.awaitWorkers("shop", 2*len(w.nodes))
	var found string
	for _, n := range w.nodes {
		found += w.N.Must("exec", "shop", "-node", n.Name, "--", "find", "-L", ".", "-name", "*.log", "-exec", "cat", "{}", "+").Out
	}
	for _, name := range w.files {
		if !strings.Contains(found, name) {
			w.T.Fatalf("%s is on no server", name)
		}
	}
}
