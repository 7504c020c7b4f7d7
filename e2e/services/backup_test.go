package services

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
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
	d.blocks = codeBlocks(t, "services.md")["PostgreSQL as an app"]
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
	d.blocks = steps
	d.follow(1)
	d.sh(1, "tar -xf backup.snap shared/h1/shop; test -d shared/h1/shop")
	variables := backUpOffSite(t, d)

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
	d.sh(1, variables+d.nextBlock())
	d.follow(1)
	for host := 1; host <= 3; host++ {
		d.await(1, curl(host, "/"), "a book")
		d.await(1, curl(host, "/uploads"), "a picture")
	}
}

// startStorage runs SeaweedFS with the manual's keys, and returns its endpoint.
func startStorage(t *testing.T, d *debianLab) (endpoint string) {
	if _, err := exec.LookPath("weed"); err != nil {
		t.Skip("needs SeaweedFS: its program weed in PATH")
	}
	dir, ip := t.TempDir(), d.Host(3).IP
	d.write(3, dir+"/s3.json", `{"identities": [{"name": "you", "actions": ["Admin", "Read", "Write", "List"],
		"credentials": [{"accessKey": "your-key", "secretKey": "your-secret"}]}]}`)
	d.sh(3, fmt.Sprintf("cd %s; weed server -dir . -ip %s -master.telemetry=false -master.volumeSizeLimitMB 64 -volume.max 30 "+
		"-s3 -s3.config s3.json >log 2>&1 &", dir, ip))
	return "http://" + ip + ":8333"
}

// backUpOffSite sets up the manual's nightly backup and checks that a hanging run raises an alarm. It returns the shell lines that set
// rclone's variables.
func backUpOffSite(t *testing.T, d *debianLab) (variables string) {
	file := d.nextBlock()
	d.sh(1, "mkdir backup")
	d.write(1, "backup/meshnode.yaml", file)
	d.write(1, "backup/backup.sh", d.nextBlock())
	variables = "export RCLONE_QUIET=true\n" + strings.ReplaceAll(d.nextBlock(), "https://s3.example.com", startStorage(t, d))
	d.sh(1, `for days in 1 2 3 4 5 6 8; do mkdir -p old/0$days; touch -d "-$days days" old/0$days/complete; done`)
	d.await(1, variables+"rclone copy old :crypt:", "")
	t.Log(d.sh(1, variables+d.nextBlock()))
	d.await(1, "meshnode describe backup | grep -c succeeded || meshnode logs backup", "1")
	d.await(1, variables+"rclone lsf -R --files-only :crypt: | grep -o ^0. | sort | xargs", "01 02 03 04 05 06")
	d.sh(1, variables+"rclone cat :s3:your-bucket >raw; grep -q RCLONE raw; ! grep -e PGDMP -e 'a picture' raw")

	d.sh(1, `node -e "http.createServer((q, s) => q.on('end', () => s.end()).pipe(process.stdout)).listen(9000)" >alarms 2>&1 &`)
	d.await(1, "meshnode set notify=http://"+d.Host(1).IP+":9000/ >/dev/null 2>&1", "")
	d.sh(1, sqlAt(5432, "begin; lock table orders; select pg_sleep(600)")+" >/dev/null 2>&1 &")
	d.write(1, "backup/meshnode.yaml", strings.NewReplacer("2h", "5s", "0 3 * * *", "*/10 * * * * *").Replace(file))
	d.sh(1, variables+"meshnode deploy -detach backup")
	t.Logf("the alarm came after %s", d.await(1, "grep -o 'timeout of 5s' alarms | head -n 1", "timeout of 5s"))
	t.Log(d.sh(1, "cat alarms; meshnode describe backup; meshnode stop backup"))
	return variables
}
