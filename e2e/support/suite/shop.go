package suite

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/traffic"
)

// Shop is a project that responds with the versions of two of its files, which reveals a partly deployed release. A request for /write
// stores an upload in its folder.
type Shop struct {
	T   *testing.T
	Dir string
	N   *lab.Node // the node that receives deploys
}

// NewShop writes the project, which is to be deployed through n.
func NewShop(t *testing.T, n *lab.Node) *Shop {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "shop")
	s := &Shop{T: t, Dir: dir, N: n}
	s.Write("server.js", `const http = require('http'), fs = require('fs'), lib = require('lib');
if (lib.version === 'falls') setTimeout(() => process.exit(1), 4000);
http.createServer((req, res) => {
  if (req.url === '/write') fs.writeFileSync('uploads/' + Date.now(), 'x');
  const version = require('./version') + ' ' + lib.version + ' ' + fs.readdirSync('uploads').length;
  res.end(JSON.stringify({ node: process.env.MESHNODE_NODE, worker: process.env.NODE_APP_INSTANCE, pid: process.pid, version }));
}).listen(3000);`)
	s.Write("package.json", `{"name": "@acme/shop", "scripts": {"start": "node server.js"}}`)
	s.Write("uploads/first", "x")
	s.SetVersion("1")
	return s
}

// Write writes a file of the project.
func (s *Shop) Write(name, text string) {
	s.T.Helper()
	full := filepath.Join(s.Dir, name)
	err := os.MkdirAll(filepath.Dir(full), 0o755)
	if err == nil {
		err = os.WriteFile(full, []byte(text), 0o644)
	}
	if err != nil {
		s.T.Fatal(err)
	}
}

// SetVersion changes the project to the given version.
func (s *Shop) SetVersion(v string) {
	s.T.Helper()
	s.Write("version.js", "module.exports = '"+v+"'")
	s.Write("node_modules/lib/index.js", "exports.version = '"+v+"'")
}

// Deploy deploys the project and expects the given exit code.
func (s *Shop) Deploy(code int, args ...string) lab.Result {
	s.T.Helper()
	r := s.N.Run("deploy", append(args, s.Dir)...)
	if r.Code != code {
		s.T.Fatalf("deploy: exit %d, want %d\n%s%s", r.Code, code, r.Out, r.Err)
	}
	return r
}

// AwaitVersion waits until each of the servers answers with that version of both files.
func (s *Shop) AwaitVersion(c *http.Client, v string, nodes ...*lab.Node) {
	s.T.Helper()
	for _, n := range nodes {
		lab.Eventually(s.T, 20*time.Second, func() error {
			got, err := traffic.GetText(c, n.URL(3000, "/"))
			if err == nil && !strings.HasPrefix(got, v+" "+v+" ") {
				err = fmt.Errorf("%s answers %q, want version %s", n.Name, got, v)
			}
			return err
		})
	}
}
