package former

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// Shop is a deployed project with all that a user can lose: two releases, a stage, uploads on each server, an SQLite database, secrets,
// guards, a migration, a job and a certificate. Recordings hold these files and values, so ExpectWhole must go on accepting them.
type Shop struct {
	T           *testing.T
	Lab         *lab.Lab
	Nodes       []*lab.Node // h1 to h3
	Certificate []byte      // in PEM
}

// ShopWorkers is the number of workers that the shop and its stage keep running on three servers.
const ShopWorkers = 8

// ShopApps returns the apps of the shop and of its stage.
func ShopApps() []string {
	return []string{"migrate", "shop", "ledger", "report", "migrate-staging", "shop-staging", "ledger-staging", "report-staging"}
}

// The uploads are declared. The ledger's database is not, so the cluster has to find it, and to keep the ledger on its server.
const shopAppFile = `apps:
  - { name: migrate, script: migrate.js, total: 1, autorestart: false, on: { nodes: h1 } }
  - name: shop
    script: server.js
    instances: 1
    hosts: [shop.test]
    tls: manual
    root: public
    shared_paths: [uploads]
    locations:
      /admin: { basic_auth: { ann: secret } }
      /office: { allow: [192.0.2.0/24] }
  - { name: ledger, script: ledger.js, total: 1, hosts: [ledger.test], tls: manual }
  - { name: report, script: report.js, total: 1, autorestart: false, cron: "0 3 * * *" }
`

const shopServer = `const fs = require('fs'), env = process.env
const version = [fs.readFileSync('VERSION'), env.PASSWORD, env.NODE_ENV, env.GREETING].join(' ')
require('http').createServer((q, s) => s.end(JSON.stringify({ node: env.MESHNODE_NODE, version }))).listen(3800)
`

// Node.js 20 has no SQLite. Python exits without closing the database, so that the rows stay in the write-ahead log.
const shopLedger = `const query = ` + "`" + `import os, sqlite3, sys
db = sqlite3.connect('orders.db', isolation_level=None)
db.executescript('pragma journal_mode=wal; create table if not exists orders (item)')
if sys.argv[1]: db.execute('insert into orders values (?)', [sys.argv[1]])
print(*[row[0] for row in db.execute('select item from orders')], flush=True)
os._exit(0)` + "`" + `
require('http').createServer((q, s) => {
  s.end(require('child_process').execFileSync('python3', ['-c', query, q.url.split('?add=')[1] || '']))
}).listen(3801)
`

// DeployShop deploys the shop with the commands of program, and fills it with data.
func DeployShop(t *testing.T, l *lab.Lab, nodes []*lab.Node, program string) *Shop {
	t.Helper()
	s := &Shop{T: t, Lab: l, Nodes: nodes}
	dir := filepath.Join(t.TempDir(), "shop")
	run := func(args ...string) {
		t.Helper()
		r := nodes[0].RunIn(dir, program, args...)
		if r.Code != 0 {
			t.Fatalf("the former %v: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
		}
	}
	deploy := func(version string, flags ...string) {
		t.Helper()
		fixture.WriteFile(t, filepath.Join(dir, "VERSION"), version)
		fixture.WriteFile(t, filepath.Join(dir, "public/style.css"), "/* "+version+" */")
		run(append([]string{"deploy", "-settle", "0", "-secret-env", "PASSWORD=sesame-" + version}, flags...)...)
	}
	writeShop(t, dir)
	keys := s.makeCertificate()
	run("cert", "import", filepath.Join(keys, "cert.pem"), filepath.Join(keys, "key.pem"))
	deploy("1", "-env", "GREETING=hello")
	s.expect(nodes[0], "ledger.test", "/?add=tea", "200 tea")
	for _, n := range nodes {
		run("exec", "shop", "-node", n.Name, "--", "sh", "-c", `printf '\377\000%s' "$0" >uploads/photo`, n.Name)
	}
	deploy("2")
	s.expect(nodes[0], "ledger.test", "/?add=milk", "200 tea milk")
	deploy("3", "-stage", "staging", "-env", "GREETING=hi")
	s.expect(nodes[0], "staging.ledger.test", "/?add=sample", "200 sample")
	run("exec", "shop-staging", "-node", "h3", "--", "sh", "-c", "printf draft >uploads/sketch")
	for _, app := range []string{"ledger", "ledger-staging"} {
		suite.AwaitOutput(t, nodes[0], `"pinned": true`, "describe", "-json", app)
	}
	return s
}

func writeShop(t *testing.T, dir string) {
	t.Helper()
	for name, text := range map[string]string{
		"package.json":  `{"name": "shop"}`,
		"meshnode.yaml": shopAppFile,
		"server.js":     shopServer,
		"ledger.js":     shopLedger,
		"migrate.js":    "const fs = require('fs'); fs.appendFileSync('uploads/migrations', fs.readFileSync('VERSION'))",
		"report.js":     "console.log('report with', process.env.PASSWORD.toUpperCase())",
	} {
		fixture.WriteFile(t, filepath.Join(dir, name), text)
	}
}

// makeCertificate returns a folder with cert.pem and key.pem. A recording must not expire.
func (s *Shop) makeCertificate() (dir string) {
	s.T.Helper()
	dir = s.T.TempDir()
	lab.SelfSignedFor(s.T, 100*365*24*time.Hour, dir, "shop.test", "ledger.test", "staging.shop.test", "staging.ledger.test")
	raw, err := os.ReadFile(filepath.Join(dir, "cert.pem"))
	if err != nil {
		s.T.Fatal(err)
	}
	s.Certificate = raw
	return dir
}

// startLoad sends requests to the shop on every server, on new and on keep-alive connections.
func (s *Shop) startLoad(rate int) *lab.Load {
	var urls []string
	for _, n := range s.Nodes {
		urls = append(urls, "https://"+n.IP+"/")
	}
	clients := []*http.Client{s.Lab.SiteClient("shop.test", s.Certificate, true), s.Lab.SiteClient("shop.test", s.Certificate, false)}
	return lab.StartLoad(rate, clients, urls)
}

// SaveSnapshot saves the cluster with its apps' data, by the command of program.
func (s *Shop) SaveSnapshot(program, file string) {
	s.T.Helper()
	r := s.Nodes[0].RunBy(program, "snapshot", "save", "-shared", file)
	if r.Code != 0 {
		s.T.Fatalf("snapshot save: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
}

// RestoreShop restores a snapshot on three empty servers of this version, which have the key of the lost cluster.
func RestoreShop(t *testing.T, file, key string, certificate []byte) *Shop {
	t.Helper()
	l := lab.New(t, 3)
	l.Key = strings.TrimSpace(key)
	s := &Shop{T: t, Lab: l, Nodes: l.Cluster(), Certificate: certificate}
	r := s.Nodes[0].RunLong("/", "snapshot", "restore", "-yes", file)
	if r.Code != 0 {
		t.Fatalf("snapshot restore: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	return s
}
