package tutorial

import (
	"os"
	"slices"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/storage"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/manual"
)

// readerSteps says what the reader does for each command that begins with a key, where typing it on the laptop is not all.
// The longest key that matches applies.
type readerSteps map[string]func(command string)

// followPage runs every command of a page once, in the page's order.
func (w *world) followPage(page string, steps readerSteps) {
	w.T.Helper()
	text, err := os.ReadFile("../../../docs/" + page)
	if err != nil {
		w.T.Fatal(err)
	}
	var used []string
	for _, command := range manual.ListCommands(string(text)) {
		key, step := "", func(command string) { w.Show(command) }
		for prefix, candidate := range steps {
			if strings.HasPrefix(command, prefix) && len(prefix) > len(key) {
				key, step = prefix, candidate
			}
		}
		used = append(used, key)
		step(command)
	}
	for key := range steps {
		if !slices.Contains(used, key) {
			w.T.Errorf("%s has no command that begins with %q", page, key)
		}
	}
}

// within returns a step that runs a shell script with the command in place of "%s", and checks its output.
func (w *world) within(script string, patterns ...string) func(command string) {
	return func(command string) {
		w.T.Helper()
		w.Show(strings.Replace(script, "%s", command, 1), patterns...)
	}
}

// The pages for a running cluster, one after the other on the same shop.
func TestTaskPages(t *testing.T) {
	w := newShop(t)
	w.Must("meshnode db create postgres -on-node web-1 && sql 'create table orders (id serial primary key)'")
	w.UseTestCA()
	w.HasRecords.Store(true)
	w.followFrameworksPage()
	w.followMonitoringPage()
	w.followPage("address.md", readerSteps{"meshnode status": func(command string) {
		w.Await(command + " | grep 10.0.0.100 && curl -fkH 'Host: " + domain + "' http://10.0.0.100/")
	}})
	w.followCertificatesPage()
	w.followCapacityPage()
	w.followAccessPage()
	w.followBackupPage()
}

func (w *world) followFrameworksPage() {
	w.followPage("frameworks.md", readerSteps{
		"meshnode init": w.within(`%s && sed -i 's/# hosts: .app/hosts: [shop/' meshnode.yaml`),
		"meshnode deploy apps/api": w.within(`(mkdir -p ~/mono/apps/api && cd ~/mono && npm init -y && npm pkg set 'workspaces[]=apps/*' &&
			cd apps/api && npm init -y && echo "require('http').createServer((q, r) => r.end('the api')).listen(3001)" >index.js &&
			cd ~/mono && %s && curl -f web-2:3001)`, "the api$"),
	})
	w.Await("curl -f https://" + domain + "/order")
}

func (w *world) followMonitoringPage() {
	w.startWebhook()
	w.Await("curl -fd ready web-3:9000")
	w.followPage("monitoring.md", readerSteps{
		"meshnode dashboard": func(command string) {
			w.Must("(exec " + command + " >~/dashboard.log 2>&1) & dashboard=$!")
			w.Await(`curl -fL -b /dev/null "$(grep -om 1 'http://[^ ]*' ~/dashboard.log)" | grep -i '<html'`)
			w.Must("kill $dashboard")
		},
		"meshnode routes": func(command string) { w.Await(command + " | grep 'GET /order'") },
		"meshnode set notify=https": func(command string) {
			w.Show(strings.Replace(command, "https://hooks.slack.com", "http://10.0.0.3:9000", 1))
			w.awaitAlarm(`"text"`)
		},
	})
}

func (w *world) followCertificatesPage() {
	lab.SelfSigned(w.T, w.Dir, "own.example.com")
	w.followPage("certificates.md", readerSteps{
		"meshnode reload <app>": func(command string) { w.Show(strings.Replace(command, "<app>", "shop", 1)) },
		"meshnode cert import": w.within("(cd "+w.Dir+" && mv cert.pem fullchain.pem && mv key.pem privkey.pem && %s)",
			"own.example.com"),
		"meshnode set acme_ca": func(command string) {
			w.Show(strings.Replace(command, "ca.internal/acme/acme/directory", w.CA.Name+":14000/dir", 1))
		},
	})
	w.Must("meshnode set acme_eab= acme_dns= && curl -f https://" + domain)
}

// followCapacityPage has no provider, so its job never needs a server. The suite capacity tests the job itself.
func (w *world) followCapacityPage() {
	w.bootSpare("web-4")
	w.followPage("capacity.md", readerSteps{
		"MESHNODE_KEY=": func(command string) {
			w.startForeground("web-4", command)
			w.awaitServing("web-4")
			w.Must("ssh root@web-4 systemctl stop foreground")
			w.Await("! meshnode members | grep 'web-4 .*alive'")
		},
		"meshnode deploy -n scale": w.within(`(cp -r ~/meshnode/deploy/examples/cloud ~/cloud && cd ~/cloud &&
			cp ~/meshnode/deploy/examples/cloud-init.yaml . && export CLUSTER_KEY=$(cat ~/.config/meshnode/prod.key) HCLOUD_TOKEN=token &&
			%s && meshnode delete scale)`),
	})
}

func (w *world) followAccessPage() {
	const onServer = "ssh root@web-1 %s && scp 'root@web-1:*.pem' ~/shop"
	// forget makes the laptop another machine, which has no context.
	w.Must(`forget() { for name in prod test; do meshnode context delete $name || true; done; }
		export STRIPE_KEY=key; meshnode change shop -secret-env NAME=value`)
	w.followPage("access.md", readerSteps{
		"meshnode operator create":  w.within(onServer),
		"meshnode operator revoke":  w.within("%s && ! meshnode status -addr web-1:7946 -cert alice.pem"),
		"meshnode context add prod": w.within("forget && %s && meshnode members", "web-3"),
		"meshnode context use test": w.within("meshnode context add test ssh://root@web-3 && %s"),
		"printenv CERTIFICATE": w.within("forget && export CERTIFICATE=$(cat ci.pem) && %s && " +
			"echo >>server.js"),
		"meshnode operator list": w.within("%s && meshnode context delete prod && "+
			"meshnode context add prod ssh://root@web-1 ssh://root@web-2 ssh://root@web-3", "^ci "),
		"DB_PASSWORD=": w.within("(mkdir -m 755 /tmp/secret.$$ && cd /tmp/secret.$$ && echo 'setInterval(() => {}, 1000)' >server.js && " +
			"scp -r $PWD root@web-1:/srv/secret && ssh root@web-1 'cd /srv/secret && %s -total 1 -on-node web-1') && " +
			"rm -r /tmp/secret.$$ && meshnode delete server"),
		"meshnode key rotate": w.within("%s && scp root@web-1:/var/lib/meshnode/cluster.key ~/.config/meshnode/prod.key"),
	})
}

func (w *world) followBackupPage() {
	s3 := storage.Start(w.T, w.Lab)
	fixture.WriteFile(w.T, w.Dir+"/home/shop/meshnode.yaml", backedUpShop)
	w.Must(`rm *.pem && meshnode delete api && touch migrate.js && meshnode deploy &&
		meshnode exec shop -- sh -c 'echo a picture >uploads/photo' && orders=$(sql 'select count(*) from orders')`)
	w.followPage("backup.md", readerSteps{
		"meshnode set backup_bucket": func(command string) { w.Show(s3.Adapt(command)) },
		"meshnode snapshot restore": func(command string) {
			w.ReplaceServers()
			w.Show("meshnode context delete prod && meshnode server add root@web-1 && " + s3.Adapt(command))
			w.Must("[ $orders = $(sql 'select count(*) from orders') ] && meshnode set | grep backup_bucket")
		},
		"meshnode snapshot decrypt": func(command string) { w.Show(command+" && cat shared/web-1/shop/uploads/photo", "^a picture$") },
		"meshnode data restore": func(command string) {
			w.Await("meshnode data list shop | grep '^web-1 .* UTC$'")
			w.loseUploads()
			w.Show(command+" && meshnode exec shop cat uploads/photo", "^a picture$")
		},
		"meshnode data forget": func(command string) {
			w.loseUploads()
			w.Show(command)
			w.Await("meshnode exec shop ls uploads && ! meshnode status | grep 'data restore'")
		},
	})
}

const backedUpShop = `apps:
  - { name: shop, script: server.js, hosts: [shop.example.com], total: 1, on: { nodes: [web-1] }, shared_paths: [uploads] }
  - { name: migrate, script: migrate.js, total: 1, autorestart: false }
`

func (w *world) loseUploads() {
	w.Await(`meshnode snapshot save -plain -force ~/probe.snap && tr -d ' \n\t' <~/probe.snap | grep -aq '"web-1":."uploads"'`)
	w.RunOn(1, "systemctl stop meshnode; rm -r /var/lib/meshnode/shared; systemctl start meshnode")
	w.Await("command meshnode status | grep 'meshnode data restore'")
}
