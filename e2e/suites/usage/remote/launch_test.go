package remote

import (
	"regexp"
	"strings"
	"testing"
)

func TestPM2CommandStartsAnAppFile(t *testing.T) {
	m, l, _ := newClone(t, 1, `"scripts": {"start": "node server.js"}`)
	m.Write("server.js", serverScript("[process.env.PAYMENTS, process.env.REGION]"))
	m.Write("prepare.js", "console.log('prepared for', process.env.PAYMENTS)")
	m.Write("ecosystem.config.js", `module.exports = { apps: [{ name: 'shop', script: 'server.js', hosts: ['shop.test'], tls: 'off',
		env: { PAYMENTS: 'sandbox' }, env_production: { PAYMENTS: 'live' } }] }`)
	m.expect(deployFast, 0, "shop runs without its env_production")
	m.expectPage(l, "/", "sandbox,")

	m.expect(`sed -i "s/}] }/}, { name: 'debug', script: 'prepare.js' }] }/" ecosystem.config.js`, 0)
	m.Write("Procfile", "web: node prepare.js && cross-env REGION=eu pm2-runtime start ecosystem.config.js --env production --only shop\n")
	m.expect(deployFast, 0, "shop gets env_production, because the Procfile has --env production")
	m.expectPage(l, "/", "live,eu")
	m.expect("meshnode logs -nostream shop-release; ! meshnode describe debug", 0, "prepared for live")
	m.expect(deployFast+"-dry-run -stage try -host try.test", 0)
}

func TestPM2CommandStartsAScript(t *testing.T) {
	m, l, _ := newClone(t, 1, `"scripts": {"start": "A=1 pm2-runtime start server.js -i 2 --name store -- one"}`)
	m.Write("server.js", serverScript("[process.env.A, process.env.B, process.argv[2]]"))
	expectWorkers := func(want int) {
		t.Helper()
		if pids := strings.Fields(m.expect("meshnode pid store", 0)); len(pids) != want {
			t.Fatalf("the workers are %v, want %d", pids, want)
		}
	}
	m.expect(deployFast+"-host shop.test -env B=b -tls off", 0)
	m.expectPage(l, "/", "1,b,one")
	expectWorkers(2)
	m.expect("meshnode scale store 1; sed -i 's/A=1/A=2/; s/one/two/' package.json; "+deployFast, 0)
	m.expectPage(l, "/", "2,b,two")
	expectWorkers(1)

	m.Write("deploy/process.yml", "apps: [{ name: api, script: server.js, args: three }]")
	m.expect("sed -i 's,server.js.*two,deploy/process.yml,' package.json; "+deployFast, 1, "using deploy/process.yml", "add hosts")
	m.Write("deploy/process.yml", "apps: [{ name: api, script: server.js, args: three, hosts: [shop.test], tls: 'off' }]")
	m.expect(deployFast, 0, "api replaces store")
	m.expectPage(l, "/", "2,b,three")
	m.expect(deployFast, 0)
}

// A file stands for the database. The app also runs behind npm.
func TestFirstBuildGetsItsMigration(t *testing.T) {
	m, l, _ := newClone(t, 1, `"scripts": {"build": "node build.js", "start": "node server.js"}`)
	m.Write("build.js", `if (!require('fs').existsSync(process.env.DB)) throw Error('relation "plans" does not exist')`)
	m.Write("migrate.js", "require('fs').writeFileSync(process.env.DB, '')")
	m.Write("server.js", "global.kept = Buffer.alloc(200e6, 1);"+serverScript("process.pid"))
	m.Write("meshnode.yaml", `apps:
  - { name: migrate, script: migrate.js, total: 1, autorestart: false, env: { DB: db.txt } }
  - { name: shop, script: npm start, hosts: [shop.test], tls: off, env: { DB: db.txt, NPM_CONFIG_UPDATE_NOTIFIER: 'false' } }`)
	out := m.expect(deployFast+"-build-on server", 1, "If the build needs the migration first")
	flags := regexp.MustCompile(`repeat this deploy with: (.*); to return`).FindStringSubmatch(out)
	if flags == nil {
		t.Fatalf("no flags are named:\n%s", out)
	}
	m.expect(deployFast+flags[1], 0, "migrate: release 1 has run")

	m.expectPage(l, "/", strings.TrimSpace(m.expect("meshnode pid shop", 0)))
	m.expect(`timeout 20 sh -c 'until meshnode list shop | grep -E " [23][0-9]{2}\.[0-9]MiB"; do sleep 0.2; done'`, 0)
	m.expect(deployFast+"-build ''", 1, "does not exist") // the file was part of that build only
}
