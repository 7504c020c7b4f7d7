package deploys

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/traffic"
)

const quickApp = "script: server.js, instances: 1, rollout: { watch: 0 }"

// runWith runs a command in the project's folder, from a shell with these variables and a cache of its own.
func runWith(p *project.Project, code int, shell string, args ...string) lab.Result {
	p.T.Helper()
	variables := append(strings.Fields(shell), "XDG_CACHE_HOME="+filepath.Join(p.Notes, "cache"), lab.Binary(p.T))
	r := p.N.RunIn(p.Dir, "env", slices.Concat(variables, args, []string{"-settle", "0"})...)
	if r.Code != code {
		p.T.Fatalf("%s %s: exit %d, want %d\n%s%s", shell, args, r.Code, code, r.Out, r.Err)
	}
	return r
}

func TestStaticSitePublishesNothingThatGitIgnores(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, root: ., hosts: [shop.test], tls: off")
	p.Write("index.html", "<h1>Shop</h1>")
	commitAll(p, "drafts/", "*.csv")
	for _, name := range []string{"drafts/news.html", "customers.csv", "prices.csv"} {
		p.Write(name, "text")
	}
	p.Write(".meshnodeignore", "!/prices.csv")

	project.ExpectText(t, p.Deploy(0), "stay on this machine", "customers.csv, drafts/")
	expectSite(p, "shop.test", "/prices.csv", "text")
	for _, path := range []string{"/drafts/news.html", "/customers.csv"} {
		if page, _ := traffic.AskSite(t.Context(), p.Lab, p.N.URL(80, path), "shop.test"); page == "text" {
			t.Errorf("%s is public", path)
		}
	}
}

func TestReleaseHasWhatTheBuildWrites(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, script: dist/server.js, instances: 1, rollout: { watch: 0 }")
	p.Write("package.json", `{"scripts": {"build": "mkdir -p dist xq && cp server.js dist && echo $VITE_API >xq/index"}}`)
	commitAll(p, "dist/", "xq/")
	fixture.RunShell(t, p.Dir, "VITE_API=laptop npm run -s build && echo ann >xq/users")
	const listFiles = "echo $(ls xq; cat xq/index)"

	project.ExpectText(t, runWith(p, 0, "", "deploy", "-env", "VITE_API=live"), "a server installs and builds")
	awaitInApp(t, p.N, "shop", listFiles, "index live")
	project.ExpectText(t, runWith(p, 0, "", "deploy"), "unchanged")

	t.Log("a build on this machine")
	project.ExpectText(t, runWith(p, 0, "VITE_API=laptop", "deploy", "-build-on", "here"), "xq/users", "not that of your shell")
	awaitInApp(t, p.N, "shop", listFiles, "index live")
	project.ExpectText(t, runWith(p, 0, "", "deploy"), "unchanged")

	t.Log("CI has built on purpose")
	fixture.RunShell(t, p.Dir, "VITE_API=ci npm run -s build")
	project.ExpectText(t, runWith(p, 0, "CI=true VITE_API=live", "deploy"), "sent as it is")
	awaitInApp(t, p.N, "shop", listFiles, "index users ci")

	t.Log("the running release has a file that would now stay")
	project.ExpectText(t, runWith(p, 2, "", "deploy"), "runs with xq/users", "the line /xq/users")
	p.Write(".meshnodeignore", "/xq/users")
	runWith(p, 0, "", "deploy")
	awaitInApp(t, p.N, "shop", listFiles, "index live")
}

func TestLaterEnvFileStaysOnTheLaptop(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, "+quickApp)
	commitAll(p, ".env", "keys")
	p.Release("1", 0)

	p.Write(".env", "KEY=test")
	p.Write("keys/jwt", "live")
	p.Release("2", 0, "-secret-env", "file:keys/jwt")
	const listFiles = "echo $(ls -d .env keys/jwt 2>/dev/null)"
	awaitInApp(t, p.N, "shop", listFiles, "keys/jwt")

	t.Log("a removed file stays removed")
	p.N.Must("change", "shop", "-secret-env", "file:keys/jwt-")
	awaitInApp(t, p.N, "shop", listFiles, "")
	project.ExpectText(t, p.N.Must("rollback", "shop"), "without its removed file:keys/jwt")
	awaitInApp(t, p.N, "shop", listFiles, "")
}

func TestDeployAsksBeforeItReplacesASetting(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, secret_env: [GREETING], "+quickApp)
	runWith(p, 0, "CI=true GREETING=-live", "deploy")

	p.Write("VERSION", "2")
	project.ExpectText(t, runWith(p, 2, "GREETING=-test", "deploy"), "GREETING", "-secret-env GREETING", "-keep-env", "CI=true")
	runWith(p, 0, "GREETING=-test", "deploy", "-keep-env")
	project.ExpectText(t, runWith(p, 0, "GREETING=-test", "deploy"), "GREETING is not used")
	p.ExpectAnswer(3000, "/", "2-live")

	for answer, want := range map[string]string{"n": "2-live", "y": "2-y"} {
		runWith(p, 0, "GREETING=-live", "deploy", "-secret-env", "GREETING")
		command := "GREETING=-" + answer + " XDG_CACHE_HOME=" + t.TempDir() + " " + lab.Binary(t) + " deploy -settle 0"
		r := p.N.RunIn(p.Dir, "sh", "-c", `echo "$0" | script -qec "$1" /dev/null`, answer, command)
		project.ExpectText(t, r, "Replace the stored one?")
		p.ExpectAnswer(3000, "/", want)
	}

	t.Log("CI repeats a deploy that was refused")
	p.Write("VERSION", "3-breaks-shop")
	runWith(p, 2, "CI=true GREETING=-next", "deploy")
	p.Write("VERSION", "3")
	runWith(p, 0, "CI=true GREETING=-next", "deploy")
	p.ExpectAnswer(3000, "/", "3-next")
}

func TestScriptAsAppFileChangesNoSettingUnasked(t *testing.T) {
	p, _ := newProject(t, 1)
	writeAppFile := func(port string) {
		p.Write("ecosystem.config.js", `try { process.loadEnvFile() } catch {}
			module.exports = { apps: [{ name: 'shop', script: 'server.js', exec_mode: 'cluster', rollout: { watch: 0 },
				env: { GREETING: process.env.GREETING, PORT: `+port+` } }] }`)
	}
	fixture.RunShell(t, p.Dir, "rm meshnode.yaml")
	writeAppFile("3000")
	commitAll(p, ".env")
	runWith(p, 0, "CI=true GREETING=-live", "deploy")

	writeAppFile("3001")
	project.ExpectText(t, runWith(p, 0, "", "deploy"), "keeps its stored GREETING")
	p.ExpectAnswer(3001, "/", "1-live")

	p.Write(".env", "GREETING=-test")
	project.ExpectText(t, runWith(p, 2, "", "deploy"), "GREETING differs", "-switch-env")
	runWith(p, 0, "", "deploy", "-switch-env")
	p.ExpectAnswer(3001, "/", "1-test")
}

func TestSettingsBelongToTheProject(t *testing.T) {
	const shop, mailer = "name: shop, secret_env: [PAY_KEY], " + quickApp, "name: mailer, env: { PORT: 3001 }, " + quickApp
	const show = "echo $GREETING $LEVEL ${PAY_KEY-none}"
	p, _ := newProject(t, 1, shop)
	runWith(p, 0, "CI=true PAY_KEY=first", "deploy")
	runWith(p, 0, "GREETING=wide PAY_KEY=second", "change", "shop", "-secret-env", "GREETING", "-secret-env", "PAY_KEY",
		"-env", "LEVEL=debug")

	p.Apps(shop, mailer)
	runWith(p, 0, "CI=true PAY_KEY=first", "deploy")
	awaitInApp(t, p.N, "shop", show, "wide debug second")
	awaitInApp(t, p.N, "mailer", show, "wide debug none")

	t.Log("a stopped app")
	p.N.Must("stop", "mailer")
	project.ExpectText(t, p.Release("2", 0), "mailer stays stopped")
	p.N.Must("rollback", "shop")
	p.Release("3", 0)
	if got := p.Recorded("starts"); slices.Contains(got, "mailer@2") || slices.Contains(got, "mailer@3") {
		t.Errorf("these have started: %s", got)
	}
	p.N.Must("start", "mailer")
	p.ExpectAnswer(3001, "/", "3wide")

	t.Log("an app that a rollback has stopped")
	p.Apps(shop, mailer, "name: added, env: { PORT: 3002 }, "+quickApp)
	p.Release("4", 0)
	p.N.Must("rollback", "shop")
	p.Release("5", 0)
	p.ExpectAnswer(3002, "/", "5wide")
}

func TestStageLacksProductionsConfigFile(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, script: migrate.sh, autorestart: false, env: { LEVEL: info, BUCKET: shop-production }")
	p.Write("migrate.sh", `echo $(cat config/config.json 2>/dev/null || echo none) >>`+p.Notes+"/runs")
	p.Write(".meshnodeignore", "!/config/config.json")
	commitAll(p, "config/config.json")
	p.Write("config/config.json", "production")

	t.Log("the stage comes first")
	project.ExpectText(t, p.Release("1", 2, "-stage", "qa"), "would get production's BUCKET;")
	p.Release("1", 0, "-stage", "qa", "-shared-env", "BUCKET")
	p.Release("1", 0)
	p.Release("2", 0, "-stage", "qa")
	p.Release("3", 0, "-stage", "qa", "-secret-env", "file:config/config.json=own")
	p.Release("4", 0, "-stage", "qa")
	p.ExpectRuns("none production none own own")
}

func TestProjectsOwnPortHolds(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, hosts: [shop.test], tls: off, "+quickApp)
	p.Write("server.js", `require('http').createServer((q, s) => s.end(process.env.PORT)).listen(process.env.PORT)`)
	p.Write("package.json", "{}")
	p.Write(".env", "PORT=4100\r\n")
	commitAll(p, ".env")
	p.Release("1", 0)
	expectSite(p, "shop.test", "/", "4100")

	fixture.RunShell(t, p.Dir, "rm .env")
	p.Release("2", 0)
	expectSite(p, "shop.test", "/", "4100")

	p.Write("lib/settings.js", "exports.port = process.env.PORT ?? 4200")
	p.Release("3", 0, "-secret-env", "file:.env-")
	expectSite(p, "shop.test", "/", "4200")
}
