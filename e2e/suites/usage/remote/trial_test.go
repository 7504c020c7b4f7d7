package remote

import "testing"

func TestDetectedSitesAreTried(t *testing.T) {
	m, l, _ := newClone(t, 2, `"private": true`)
	const deploySite = deployFast + "-i 1 -host shop.test -tls off "

	t.Log("private files")
	m.Write("index.html", "plain")
	m.Write("server.mjs", "import h from 'http'; h.createServer((q, r) => r.end('app')).listen(process.env.PORT)")
	m.Write("data/users.sqlite", "rows")
	m.expect(deploySite+"-dry-run", 1, `"server.mjs" is a program`)
	m.expect(deploySite, 1, `"server.mjs" is a program`, "is a database", ".meshnodeignore", "-root .")
	m.expect("printf 'data\\nserver.mjs\\n' >.meshnodeignore; "+deploySite, 0)

	t.Log("output that only the server has")
	m.Write("netlify.toml", "publish = 'dist'")
	m.Write("src/a.js", "code")
	m.expect("npm pkg set scripts.build='rm -rf dist; cp -r src dist'; "+deployFast+"-build-on server", 1, `there is no "index.html"`)
	m.expectPage(l, "/", "plain")
	for _, base := range []string{"/portal", "", "/other"} {
		page := "<script src=" + base + "/a.js></script>"
		m.Write("src/index.html", page)
		m.expect(deployFast+"-build-on server", 0, base)
		m.expectPage(l, base+"/", page)
		m.expectPage(l, base+"/a.js", "code")
	}
	m.expect("npm run build; meshnode init -yaml; meshnode validate && cat meshnode.yaml; rm meshnode.yaml", 0, "'/other': { strip_path")

	t.Log("a server on another node, and a task in its Procfile")
	m.Write("Procfile", "web: node web.js\r reset-db: echo was reset $((1+1))\r")
	m.Write("web.js", serverScript("(r.statusCode = 404, q.url)"))
	const runTask = "meshnode exec shop -- sh -c 'echo was reset $((1+1))'"
	m.expect("npm pkg delete scripts; rm -r dist; "+deploySite+"-on-node h2 -build-on auto -env PORT=3000", 0, runTask)
	m.expect(runTask, 0, "was reset 2")
	m.expect("meshnode describe shop-reset-db", 1)
	m.expect("! meshnode describe shop | grep /other", 0)
	m.Write("web.js", serverScript("(r.statusCode = 500, console.error('no table for', q.headers.host))"))
	m.expect(deployFast, 2, "responds with 500", "no table for shop.test", "-no-trial")
	m.expect(deployFast+"-no-trial", 0)
	m.expect("echo // >>web.js; "+deployFast, 1, "responds with 500", "no table for shop.test", "meshnode rollback shop")
	m.expect("meshnode rollback shop", 0)

	t.Log("the operator's word")
	m.expect("meshnode delete shop; rm Procfile .meshnodeignore; "+deploySite+"-root .", 0)
	m.expectPage(l, "/data/users.sqlite", "rows")
}
