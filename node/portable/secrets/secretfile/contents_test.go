package secretfile

import (
	"io/fs"
	"strings"
	"testing"
)

// fileKind says whether a file may be served to clients and uploaded in a deploy.
type fileKind string

const (
	public  fileKind = "served and uploaded"
	private fileKind = "uploaded, not served"
	secret  fileKind = "neither served nor uploaded"
)

type sample struct{ name, text string }

func checkFiles(t *testing.T, want fileKind, samples []sample) {
	t.Helper()
	for _, s := range samples {
		served, uploaded := !IsPrivate(s.name, []byte(s.text)), len(PlainSecretFiles(s.name, []byte(s.text), nil)) == 0
		if served != (want == public) || uploaded != (want != secret) {
			t.Errorf("%s: served %v, uploaded %v, want %s:\n%.300s", s.name, served, uploaded, want, s.text)
		}
	}
}

func utf16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

func dataWithSecrets() []sample {
	const site = "apps:\n- name: www\n  root: .\n  locations:\n    /admin: { basic_auth: { ann: pw } }\n"
	return []sample{
		{"a.json", `{"apps":[{"name":"a","root":".","secret_env":{"A":"b"}}]}`},
		{"a.json", `{"apps":[{"script":"a.js","secretEnv":{"A":"b"}}]}`},
		{"a.json", `{"apps":{"script":"a.js","Secret-Env":{"A":1234}}}`},
		{"a.json", `[{"\u0073cript":"a.js","secret\u005fenv":{"A":"b"}}]`},
		{"a.json", "{ // as PM2 takes it\n  apps: [{ script: 'a.js', /* live */ secret_env: { A: 'b' } }]\n}"},
		{"a.json", `{"script":"a.js","hosts":["a.test"],"basicAuth":"ann:pw"}`},
		{"a.json", `{"root":".","basic_auth":["bob:$2y$05$x","ann:pw"]}`},
		{"a.json", `{"apps":[{"script":"serve","env_production":{"PM2_SERVE_BASIC_AUTH_PASSWORD":"pw"}}]}`},
		{"a.json", `{"apps":[{"script":"serve"}],"deploy":{"live":{"env":{"PM2_SERVE_BASIC_AUTH_PASSWORD":"pw"}}}}`},
		{"a.json", `{"apps":[],"static":[{"path":".","basic_auth":{"username":"ann","password":"pw"}}]}`},
		{"a.json", `{"apps":[{"script":"serve","args":"dist --basic-auth-password pw"}]}`},
		{"a.json", `{"apps":[{"script":"serve","args":["--basic-auth-password","pw"]}]}`},
		{"a.json", `{"apps":[{"script":"a.js","env_live":{"secret_env":{"A":"b"}}}]}`},
		{"a.json", `{"apps":[{"root":".","basic_auth":{"ann":"pw"}} {}]}`},
		{"a.json", utf16(`{"secret_env":{"A":"b"}}`)},
		{"package.json", `{"name":"a","pm2":{"apps":[{"script":"a.js","basic_auth":{"ann":"pw"}}]}}`},
		{"a.yaml", "x-common: &c\n  'secret_env': { A: b }\napps:\n- <<: *c\n  script: a.js\n"},
		{"a.yaml", "- &k secret_env: {}\n  script: a.js\n- script: b.js\n  *k : { A: b }\n"},
		{"a.yaml", "\xef\xbb\xbf" + site}, {"a.yaml", utf16(site)}, {"a.yaml", site + "---\n" + site}, {"a.yaml", site + "\tbroken"},
		{"a.yaml.sample", site + "\tbroken"}, {"SITE.YAML", site}, {"site.yml.bak", site}, {"site", site}, {"site.txt", site}, {"site.yaml.2024", site}, {"site.html", site},
		{"site.conf", `{"root":".","basic_auth":{"ann":"pw"}}`},
		{"users", "# staff\nbob:$apr1$x$y\r\nann:{PLAIN}pw:comment\n"}, {".htpasswd", "ann:pw\n"},
	}
}

func scriptsWithSecrets() (all []sample) {
	for _, text := range []string{
		"module.exports = { apps: [{ script: 'a.js', env: {}, /* live */ secret_env: { A: 'b' } }] }",
		"export default { apps: [{ root: '.', \"basicAuth\": { ann: `pw` } }] }",
		"const pw = 'b', key = 'secret' + '_env'; module.exports = [{ script: 'a.js', [key]: { A: pw } }]",
		"const secret_env = { A: 'b' }; exports.apps = [{ script: 'a.js', secret_env }]",
		"const common = { secretEnv: { A: 'b' } }; module.exports = { apps: [{ ...common, script: __dirname + '/a.js' }] }",
		"const app = (name) => ({ name, script: 'a.js', secret_env: { A: 'b' } }); module.exports = { apps: ['a', 'b'].map(app) }",
		"function app() { return { root: '.', basic_auth: 'ann:pw' } }\nmodule.exports = { apps: [app()] }",
		"module.exports = { apps: [{ script: 'a.js', secret_env: { A: process.env.A || 'b' } }] }",
		"module.exports = { apps: [{ script: 'a.js', secret_env: process.env.LIVE === '1' ? { A: 'b' } : {} }] }",
		"const all = { live: { A: 'b' } }; module.exports = { apps: [{ script: 'a.js', secret_env: all[process.env.STAGE] }] }",
		"const app = { script: 'a.js' }; if (1) { app.secret_env = { A: 'b' } }; module.exports = { apps: [app] }",
		"module.exports = { apps: [{ script: 'a.js', ignore_watch: [/['\"/]/], secret_env: Object.assign({}, { A: 'b' }) }] }",
		"const pw = 'b'; export const apps = [{ script: 'a.js', secret_env: { URL: `db://${process.env.USER}:${pw}@db` } }]",
	} {
		all = append(all, sample{"live.config.js", text}, sample{"live.js", text}, sample{"link", text})
	}
	return all
}

func TestFilesWithPlainSecrets(t *testing.T) {
	checkFiles(t, secret, dataWithSecrets())
	checkFiles(t, secret, scriptsWithSecrets())
}

func TestPrivateFilesWithoutPlainSecrets(t *testing.T) {
	checkFiles(t, private, []sample{
		{"a.json", `{"apps":[{"name":"a","script":"a.js","env":{"A":"b"}}]}`},
		{"a.json", `{"name":"a","script":"a.js","instances":2}`},
		{"a.json", `[{"name":"a","script":"a.js","args":"-v"}]`},
		{"a.json", `{"name":"www","root":"dist","hosts":["a.test"]}`},
		{"a.json", `{"apps":[{"name":"db","connect":"db.test:5432"}]}`},
		{"a.yaml", "apps:\n- name: www\n  root: dist\n"},
		{"a.yaml", "- name: www\n  root: /srv/www\n  hosts: a.test\n"},
		{"a.yaml", "apps:\n- script: a.js\n  # secret_env: see the wiki\n  secret_env: { A: (secret), B: '' }\n"},
		{"a.yaml", "apps:\n- root: .\n  basic_auth: { ann: $2y$05$x, bob: $$apr1$$x }\n  locations: { /a: { basic_auth: ./users } }\n"},
		{"a.config.js", "module.exports = { apps: [{ script: 'a.js', secret_env: { A: process.env.A, B: process.env['B'] || '' } }] }"},
		{"a.config.js", "const { A } = process.env; module.exports = { script: 'a.js', secret_env: { A, B: vault('B'), C: `db://${A}@db` } }"},
		{"a.config.js", "// secret_env: { A: 'b' }\nmodule.exports = { apps: [{ root: '.', basic_auth: 'ann:' + process.env.PW }] }"},
		{"a.config.js", "module.exports = { apps: [], static: [{ basic_auth: { username: 'ann', password: process.env.PW } }] }"},
		{"a.config.mjs", "const apps = names.map((name) => ({ name, script: name })); export default { apps }"},
		{"users.txt", "ann:$2y$05$x\nbob:{SHA}x=\n"},
		{"a.pem", "-----BEGIN CERTIFICATE-----\nMII\n-----END CERTIFICATE-----\n-----BEGIN EC PRIVATE KEY-----\nMII"},
		{"a.json", `{"type":"service_account","private_key":"-----BEGIN PRIVATE KEY-----\nMII"}`},
	})
}

func TestOrdinaryFiles(t *testing.T) {
	const example = "module.exports = { apps: [{ script: 'a.js', secret_env: { A: 'b' } }] }"
	checkFiles(t, public, []sample{
		{"a.pem", "-----BEGIN CERTIFICATE-----\nMII"}, {"a.key", "\x00\x01\x02\xff key of a stream"}, {"empty.json", ""},
		{"a.json", `{"apps":[{"name":"Mail","icon":"mail.png"}]}`},
		{"package.json", `{"name":"shop","scripts":{"start":"node ."},"dependencies":{}}`},
		{"a.json", `{"text":"In the file, secret_env: { A: 'b' } and \"secret_env\": stand beside script:, env: and apps:"}`},
		{"a.json", "{\"text\":\"a\\n secret_env: x\"}"},
		{"languages.json", `[{"name":"Greek","script":"Grek"},{"name":"Thai","script":"Thai","code":"th"}]`},
		{"commands.json", `[{"name":"list","command":"ls ./","description":"lists files"}]`},
		{"en.json", `{"connect":"Connect","hosts":"Hosts","save":"Save","back":"Back","apps":{"command":"Command","title":"Apps"}}`},
		{"config.json", `{"root":"/app/","env":"production","version":"1.2"}`},
		{"config.js", "export default { root: '/app/', env: 'production', api: '/api' }"},
		{"federation.json", `{"apps":[{"name":"cart","root":"/cart"}]}`},
		{"en.json", `{"connect":"Connect","name":"Name","port":"Port"}`},
		{"en.json", `{"name":"Name","script":"Script","basic_auth":"Basic authentication: on"}`},
		{"plugin.json", `{"name":"widget","script":"widget.js"}`},
		{"eslint.json", `{"root":true,"env":{"node":true}}`},
		{"config.json", `{"port":3000,"basicAuth":{"user":"ann"}}`},
		{"schema.json", `{"properties":{"script":{"type":"string"},"secret_env":{"type":"object"}}}`},
		{"manifest.json", `{"name":"a","background":{"script":"a.js"},"icons":[]}`},
		{"openapi.yaml", "openapi: 3.0.0\ncomponents:\n  securitySchemes:\n    basicAuth: { type: http }\n  schemas:\n    script: { env: a }\n"},
		{"ci.yml", "language: node\nenv: [A=b]\nscript: [npm test]\n"},
		{"app.config.js", "window.config = { root: '/app', hosts: ['a.test'] }"},
		{"app.config.js", "export default { title: 'Shop', apps: [{ name: 'Mail' }], help: \"" + example + "\" }"},
		{"main.js", "const a={script:'a.js',env:{},basic_auth:{ann:'x'}},b=/}'/;export default function(){return a}"},
		{"forge.js", "export const head = '-----BEGIN PRIVATE KEY-----'"},
		{"docs.md", "# Apps\n\nFor example:\n\n    " + example + "\n\n```yaml\napps:\n- script: a.js\n```\n"},
		{"docs.html", "<pre>\n" + example + "\n</pre>"},
		{"style.css", ":root { color: red }\n"}, {"times.txt", "open:9\nclose:17\n"},
	})
}

func readFrom(files map[string]string) ReadFunc {
	return func(path string) ([]byte, error) {
		if text, ok := files[path]; ok {
			return []byte(text), nil
		}
		return nil, fs.ErrNotExist
	}
}

func TestImportedSecrets(t *testing.T) {
	read := readFrom(map[string]string{
		"/p/keys.json": `{"A":"b"}`, "/p/package.json": `{"name":"a"}`, "/p/keys.mjs": "export const pw = 'b'",
		"/p/pw":            "b\n",
		"/p/conf/index.js": "module.exports = { port: 3000, named: process.env.A || 'dev', pw: require('../keys').A, self: require('./index') }",
	})
	const app = "; module.exports = { apps: [{ name: require('./package.json').name, script: 'a.js', secret_env: s }] }"
	for text, want := range map[string]string{
		"const s = require('./keys.json')":                      "/p/keys.json",
		"const { pw } = require('./conf'); const s = { pw }":    "/p/keys.json",
		"import { pw as A } from './keys.mjs'; let s = { A }":   "/p/keys.mjs",
		"const s = require(path.join(__dirname, 'keys.json'))":  "/p/keys.json",
		"const s = JSON.parse(fs.readFileSync('keys.json'))":    "/p/keys.json",
		"let s = { A: readFileSync(__dirname + '/pw').trim() }": "/p/pw",
		"const c = require('./conf'), s = { A: c.named }":       "",
		"const s = { A: require('./missing').A, B: 'inline' }":  "/p/a.config.js",
	} {
		if got := strings.Join(PlainSecretFiles("/p/a.config.js", []byte(text+app), read), " "); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

// FuzzInspect checks that no file content can crash or hang the node that inspects it.
func FuzzInspect(f *testing.F) {
	for _, s := range append(dataWithSecrets(), scriptsWithSecrets()...) {
		f.Add(s.text)
	}
	for _, part := range []string{"(", "[", "{", "`${", "{a:", "const {a:", "a=>", "a=[a,a];", "a={...a,b:a,pm2:a};a.c=a;", "a=a+a;"} {
		f.Add("a='x';" + strings.Repeat(part, 3000) + ";module.exports={apps:a,script:a,secret_env:a}")
	}
	f.Fuzz(func(_ *testing.T, text string) {
		for _, name := range []string{"a.config.js", "a.yaml", "a"} {
			IsPrivate(name, []byte(text))
		}
	})
}

// BenchmarkIsPrivate measures the check that a site runs once for each version of a file.
func BenchmarkIsPrivate(b *testing.B) {
	for _, s := range []sample{
		{"main.js", strings.Repeat("function a(b){return b?{color:'red',size:3}:null}", 10_000)},
		{"chunk.js", strings.Repeat("function a(b){return b?{root:'red',size:3}:null}", 1000) + "export{a}"},
		{"index.html", strings.Repeat("<a href=\"https://a.test\" style=\"color:red\">a</a>\n", 1000)},
		{"data.json", "[" + strings.Repeat(`{"id":1,"name":"a","description":"b"},`, 10_000) + "0]"},
	} {
		b.Run(s.name, func(b *testing.B) {
			text := []byte(s.text)
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				IsPrivate(s.name, text)
			}
		})
	}
}
