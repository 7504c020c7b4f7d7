package kinds

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestPM2CommandsThatStartAScript(t *testing.T) {
	for line, want := range map[string]string{
		"pm2-runtime start server.js -i max":                                   "server.js [] map[instances:max]",
		"pm2-docker server.js -i4 --name=shop -- --port 80":                    "server.js --port 80 [] map[instances:4 name:shop]",
		"npx -y pm2@6 start --no-daemon -n a server.js":                        "server.js [] map[name:a no-daemon:true]",
		"node node_modules/pm2/bin/pm2 start server.js --watch && pm2 logs":    "server.js [] map[watch:true]",
		`pm2 start server.js --node-args="-r dotenv/config"`:                   "node -r dotenv/config server.js []",
		"pm2 start app.ts --interpreter bun":                                   "bun app.ts []",
		"cross-env A=1 PORT=$PORT pm2 start server.js":                         "server.js [] map[] [A=1]",
		"export A=1; cd api && pm2 start server.js":                            "api/server.js [] map[] [A=1]",
		"npm i -g pm2 && npm run build && pm2 delete all; pm2 start dist/a.js": "dist/a.js []",
		"git pull && tsc && pm2 start dist/a.js":                               "dist/a.js []",
		"pm2 reload shop || pm2 start server.js":                               "server.js []",
		"pm2 restart server.js || pm2 start server.js -n a":                    "server.js []",
		"pm2 start npm --name a -- run serve":                                  "npm run serve []",
		"npm run prod -- -i 2":                                                 "server.js [] map[instances:2]",
		"npx prisma migrate deploy && pm2-runtime server.js":                   "server.js [{release npx prisma migrate deploy []",
		"node gen.js >c.json && pm2-runtime server.js":                         "npx -c node gen.js >c.json && node server.js []",
		"dotenv -e a.env -- pm2 start server.js -- -p $PORT":                   "npx -c dotenv -e a.env -- node server.js -p $PORT []",
		"pm2 start server.js && pm2 start jobs.js -n mail":                     "server.js [{mail jobs.js",
		"pm2 start jobs.js && node server.js":                                  "npx -c node server.js [{jobs jobs.js",
		"pm2 serve dist 8080 --spa":                                            "dist []",
	} {
		scripts := `"scripts": {"prod": "pm2 start server.js", "build": "tsc", "start": %q}`
		for _, dir := range []string{writeFolder(t, fmt.Sprintf(scripts, line), "server.js", ""),
			writeFolder(t, fmt.Sprintf(scripts, line), "server.js", "", "Procfile", "web: npm start"),
			writeFolder(t, fmt.Sprintf(scripts, "false"), "server.js", "", "Procfile", "web: "+line)} {
			r, err := Detect(dir)
			got := fmt.Sprint(r.Root+r.CommandLine(), " ", describeProcesses(r.Others))
			if r.PM2 != nil {
				got += fmt.Sprint(" ", r.PM2.Options, r.PM2.Variables)
			}
			if err != nil || !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %s, %v; want %s", line, got, err, want)
			}
		}
	}
}

func TestPM2CommandsThatStartAFile(t *testing.T) {
	for procfile, want := range map[string]string{
		"":                       "pm2.json staging [] []",
		"web: node server.js":    "",
		"web: pm2 start --env a": "ecosystem.config.js a [] []",
		"web: pm2 startOrReload deploy/a.yml --env ${STAGE:-production} --only a,b": "deploy/a.yml production [a b] []",
		"web: pm2-runtime a.yml --only web\nworker: pm2-runtime a.yml --only jobs":  "a.yml  [web jobs] []",
		"web: pm2-runtime a.yml\nworker: pm2-runtime a.yml --only jobs":             "a.yml  [] []",
		"web: node m.js && pm2-runtime a.yml\nclock: node c.js": "a.yml  [] " +
			"[{release node m.js [] node m.js} {clock c.js [] node c.js}]",
	} {
		got := ""
		if file := FindPM2File(writeFolder(t, pkg("pm2", "pm2 reload pm2.json --env staging"), "Procfile", procfile)); file != nil {
			got = fmt.Sprintf("%s %s %v %v", file.Path(), file.Option("env", func(string) string { return "" }), file.Only,
				describeProcesses(file.Others))
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", procfile, got, want)
		}
	}
}

func TestFrameworksLearnWhatTheyNeed(t *testing.T) {
	const astro = `"@astrojs/node": "9", "astro": `
	for _, c := range []struct{ dependencies, file, text, want string }{
		{`"nuxt": "4"`, ".env", "A=1", "MESHNODE_ENV_FILE:.env"},
		{`"nuxt": "4"`, "README", "", ""},
		{`"@angular/ssr": "21"`, "README", "", "NG_ALLOWED_HOSTS:shop.test"},
		{`"@sveltejs/adapter-node": "5"`, "README", "", "PROTOCOL_HEADER:x-forwarded-proto"},
		{astro + `"^5.2.0"`, "astro.config.mjs", "// allowedDomains", "allowedDomains: [{ hostname: 'shop.test' }]"},
		{astro + `"7"`, "astro.config.mjs", `allowedDomains: [{ hostname: "other.test" }]`, "hostname: 'shop.test'"},
		{astro + `"7"`, "astro.config.mjs", `allowedDomains: [{ hostname: "shop.test", protocol: 'https' }]`, ""},
		{astro + `"7"`, "astro.config.mjs", "allowedDomains: [{ hostname: '**.test' }]", ""},
		{astro + `"^4.16.0"`, "astro.config.mjs", "", ""},
		{`"next-auth": "^4.24.5"`, ".env", "NEXTAUTH_URL=http://localhost:3000", "-env NEXTAUTH_URL=http://shop.test"},
		{`"next-auth": "^4.24.5"`, ".env", "NEXTAUTH_URL=https://shop.test", ""},
	} {
		app := spec.App{Dir: writeFolder(t, `"dependencies": {`+c.dependencies+`}`, c.file, c.text),
			Command: []string{"node", ".output/server/index.mjs"}}
		app.Web.Hosts, app.Web.TLS = []string{"shop.test"}, spec.TLSOff
		got := strings.Join(ListHints(app.Dir, app), "")
		for name, value := range ListNeededVariables(app) {
			got += name + ":" + value
		}
		if !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
