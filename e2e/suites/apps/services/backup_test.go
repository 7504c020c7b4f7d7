package services

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/storage"
)

const backedUpShop = `apps:
  - { name: migrate, script: migrate.sh, total: 1, autorestart: false, secret_env: [PGPASSWORD] }
  - { name: shop, script: server.js, hosts: [shop.test], tls: manual, secret_env: [PGPASSWORD] }
  - { name: uploads, script: server.js, hosts: [shop.test], paths: [/uploads], tls: manual, total: 1, shared_paths: [uploads],
      env: { PORT: 3001 } }`

const backedUpServer = `const fs = require('fs'), { execSync } = require('child_process')
require('http').createServer((q, s) => {
  if (q.url === '/uploads/new') fs.writeFileSync('uploads/photo', 'a picture')
  s.end(q.url.startsWith('/uploads') ? fs.readFileSync('uploads/photo') : execSync(%q))
}).listen(process.env.PORT || 3000)`

// restoreLostCluster backs up three servers with a project, PostgreSQL, a certificate and uploads. It then destroys them, including the
// project's source, and restores them.
func restoreLostCluster(t *testing.T, d *debianLab) {
	steps, offSite := d.blocks, t.TempDir()
	d.blocks = codeBlocks(t, ownSetups)["PostgreSQL as an app"]
	initialize := d.blocks[0]
	d.follow(3)
	lab.SelfSigned(t, offSite, "shop.test")
	d.sh(1, fmt.Sprintf("meshnode cert import %s/cert.pem %[1]s/key.pem; mkdir source", offSite))
	d.write(1, "source/meshnode.yaml", backedUpShop)
	d.write(1, "source/migrate.sh", sqlAt(5432, "create table orders (item text); insert into orders values ('a book')"))
	d.write(1, "source/server.js", fmt.Sprintf(backedUpServer, sqlAt(5432, "select item from orders")))
	d.sh(1, "meshnode deploy source")
	curl := func(host int, path string) string {
		return fmt.Sprintf("curl -sSf --cacert %s/cert.pem --resolve shop.test:443:%s https://shop.test%s", offSite, d.Host(host).IP, path)
	}
	d.await(1, curl(2, "/uploads/new"), "a picture")
	s3 := storage.Start(t, d.Lab)
	for _, step := range steps {
		d.blocks = append(d.blocks, s3.Adapt(step))
	}
	d.follow(2)
	d.sh(1, "meshnode snapshot decrypt backup.snap | tar -xf - shared/h1/shop; test -d shared/h1/shop")
	d.sh(1, "pg_dump -h 127.0.0.1 -U postgres -Fc -f "+offSite+"/shop.dump shop")

	for i, n := range d.nodes {
		n.SignalAll(syscall.SIGKILL)
		n.Kill()
		for _, disk := range []string{n.Dir, filepath.Join(d.dir, fmt.Sprint("h", i+1))} {
			if err := os.RemoveAll(disk); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, n := range d.nodes {
		n.Restart()
	}
	d.nodes[0].Voters(time.Minute, 3, 3)
	d.blocks = append([]string{initialize}, d.blocks...)
	d.follow(2)
	d.sh(1, "pg_restore -h 127.0.0.1 -U postgres -C -d postgres "+offSite+"/shop.dump")
	for host := 1; host <= 3; host++ {
		d.await(1, curl(host, "/"), "a book")
		d.await(1, curl(host, "/uploads"), "a picture")
	}
}
