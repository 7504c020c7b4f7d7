package services

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

const oldServer = 4

const oldNginx = `pid /run/nginx.pid;
error_log /srv/nginx.log;
events {}
http {
  access_log off;
  server {
    listen 443 ssl;
    ssl_certificate /srv/letsencrypt/live/shop.example.com/fullchain.pem;
    ssl_certificate_key /srv/letsencrypt/live/shop.example.com/privkey.pem;
    include /srv/locations.conf;
  }
}`

// startOldServer adds a host outside the cluster with NGINX, the shop, PostgreSQL and an SSH server. All keys are the test's own.
func startOldServer(t *testing.T, d *debianLab) {
	t.Helper()
	old := d.AddHost()
	d.startDebianPostgres(oldServer)
	d.sh(oldServer, sqlAt(5432, "create table visits (id serial); create table reports (id serial)"))
	d.write(oldServer, "/srv/nginx.conf", oldNginx)
	d.write(oldServer, "/srv/locations.conf", "location / { proxy_pass http://127.0.0.1:3000; }")
	d.sh(oldServer, fmt.Sprintf(`keys=%s
		install -D $keys/cert.pem /srv/letsencrypt/live/shop.example.com/fullchain.pem
		install -D $keys/key.pem /srv/letsencrypt/live/shop.example.com/privkey.pem
		node %s >log 2>&1 &
		echo $! >/srv/shop.pid
		mount -n --bind /srv/nginx.conf /etc/nginx/nginx.conf
		nginx
		ssh-keygen -q -t ed25519 -N '' -f $keys/id
		mkdir /run/sshd
		/usr/sbin/sshd -f /dev/null -h $keys/id -o AuthorizedKeysFile=$keys/id.pub -o StrictModes=no -o PasswordAuthentication=no`,
		d.dir, lab.App(t, "shop/server.js")))
	ssh := fmt.Sprintf("#!/bin/sh\nexec /usr/bin/ssh -F none -i %s/id -o IdentitiesOnly=yes -o UserKnownHostsFile=%[1]s/known "+
		"-o StrictHostKeyChecking=accept-new -o HostName=%s \"$@\"\n", d.dir, old.IP)
	fixture.WriteExecutable(t, filepath.Join(d.dir, "ssh"), []byte(ssh), 0o700)
	d.await(oldServer, "curl -fso /dev/null 127.0.0.1:3000", "")
}

// migration follows the manual while a client writes to the site without a pause.
func migration(t *testing.T, d *debianLab) {
	roots, ca := lab.SelfSigned(t, d.dir, "shop.example.com"), filepath.Join(d.dir, "cert.pem")
	t.Setenv("CURL_CA_BUNDLE", ca)
	startOldServer(t, d)
	curl := func(host int, path string) string {
		return fmt.Sprintf("curl -fsS --resolve shop.example.com:443:%s https://shop.example.com%s", d.Host(host).IP, path)
	}
	var dnsChanged atomic.Bool
	var dials atomic.Int64
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			host := oldServer
			if dnsChanged.Load() { // a quarter of the clients ignore the change
				host = 1 + int(dials.Add(1))%oldServer
			}
			return d.DialContext(ctx, network, d.Host(host).IP+":443")
		}}}
	d.sh(1, "meshnode set acme_ca=https://127.0.0.1:1/directory; cp "+lab.App(t, "shop")+"/*.js .")
	d.sh(1, curl(oldServer, "/uploads/before.jpg -d photo"))
	w := startShopWriters(t, client, "https://shop.example.com/")

	d.follow(6)
	d.sh(1, curl(oldServer, "/uploads/during.jpg -d photo"))
	d.write(oldServer, "/srv/locations.conf", d.nextBlock())
	d.follow(1)
	d.await(1, curl(oldServer, `/ | grep -c '"node":"h'`), "1")
	d.sh(oldServer, "kill $(cat /srv/shop.pid)")
	dnsChanged.Store(true)
	if failed := w.finish(t, "migration"); len(failed) > 0 {
		t.Error("requests failed")
	}

	d.sh(1, curl(2, "/uploads/after.jpg -d photo")+"; "+curl(3, "/login -c /srv/cookies"))
	chat := "NODE_EXTRA_CA_CERTS=" + ca + " node chatters.js"
	for host := 1; host <= oldServer; host++ {
		if got := d.sh(1, curl(host, "/uploads/{before,during,after}.jpg")); got != strings.Repeat("photo", 3) {
			t.Errorf("the uploads through h%d: %q", host, got)
		}
		d.sh(1, curl(host, "/account -b /srv/cookies"))
		chat += " " + d.Host(host).IP
	}
	d.sh(1, chat)
	d.await(2, sqlAt(5432, "select count(*) from reports"), "1")
	d.await(2, sqlAt(5432, fmt.Sprintf("select count(*) >= %d from visits", len(w.writes))), "t")
	if out := d.nodes[0].Run("doctor").Out; strings.Contains(out, "keeps uploads") {
		t.Errorf("doctor reports the pinned uploads:\n%s", out)
	}
}
