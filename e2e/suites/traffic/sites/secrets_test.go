package sites

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

const (
	plainValue   = "PLAIN-VALUE"
	serverScript = "require('http').createServer().listen(PORT);"
)

// writeProject returns a new folder with these files.
func writeProject(t *testing.T, files map[string]string) string {
	t.Helper()
	project := &suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), "project")}
	for name, text := range files {
		project.Write(name, text)
	}
	return project.Dir
}

// runIn runs a meshnode command in dir and returns its output. A failure ends the test.
func runIn(t *testing.T, n *lab.Node, dir string, args ...string) string {
	t.Helper()
	r := n.RunIn(dir, lab.Binary(t), args...)
	if r.Code != 0 {
		t.Fatalf("%v: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
	}
	return r.Out + r.Err
}

// getPage requests a page as the user ann, and returns the status and the body.
func getPage(t *testing.T, l *lab.Lab, url, host, password string) (int, string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Host = host
	request.SetBasicAuth("ann", password)
	response, err := l.Client(true).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}

// checkNoPlainValue checks that plainValue appears neither in a node's output nor in its data folder.
func checkNoPlainValue(t *testing.T, n *lab.Node) {
	t.Helper()
	if strings.Contains(n.Output(), plainValue) {
		t.Errorf("the node has printed the value:\n%s", n.Output())
	}
	err := filepath.WalkDir(n.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var text []byte
			if text, err = os.ReadFile(path); bytes.Contains(text, []byte(plainValue)) {
				t.Errorf("%s holds the value", path)
			}
		}
		if os.IsNotExist(err) { // the node replaces files meanwhile
			return nil
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// secretProject is a project with a secret value, and the files that deploy has to leave out of it.
type secretProject struct {
	files   map[string]string
	args    []string
	omitted string
}

func secretProjects() map[string]secretProject {
	const config = "ecosystem.config.js"
	app := func(keys string) string { return "{ name: 'NAME', script: 'app.js', " + keys + " }" }
	exports := func(keys string) string { return "module.exports = { apps: [" + app(keys) + "] }" }
	return map[string]secretProject{
		"camel":   {files: map[string]string{"ecosystem.json": app("secretEnv: { PW: 'VALUE' }")}, omitted: "ecosystem.json"},
		"comment": {files: map[string]string{config: exports("/* live */ secret_env: { PW: 'VALUE' }")}, omitted: config},
		"password": {files: map[string]string{"meshnode.json": app("hosts: ['a.test'], tls: 'off', basic_auth: { ann: 'VALUE' }")},
			omitted: "meshnode.json"},
		"htpasswd": {files: map[string]string{config: exports("hosts: ['b.test'], tls: 'off', basic_auth: 'auth/users'"),
			"auth/users": "ann:{PLAIN}VALUE\n"}, omitted: "auth/users"},
		"only": {files: map[string]string{config: "module.exports = { apps: [" + app("") +
			", { name: 'other', script: 'app.js', [['secret', 'env'].join('_')]: { PW: 'VALUE' } }] }"},
			args: []string{"-only", "only"}, omitted: config},
		"required": {files: map[string]string{config: exports("secret_env: require(`${__dirname}/conf/live`)"),
			"conf/live.json": `{"PW":"VALUE"}`, "staging.yaml": "- script: app.js\n  secret_env: { PW: VALUE }\n"},
			omitted: "conf/live.json staging.yaml"},
		"imported": {files: map[string]string{"keys.mjs": "export function pw() { return 'VALUE' }", ".env": "B=VALUE2\n",
			"ecosystem.config.mjs": "import { readFileSync } from 'fs'; import { pw } from './keys.mjs'; export default " +
				app("secret_env: { A: pw(), B: readFileSync('.env', 'utf8').trim().slice(2) }")}, omitted: ".env keys.mjs"},
		"named": {files: map[string]string{"package.json": `{"name":"NAME"}`,
			config:   "require('./package.json');" + exports("secret_env: { PW: process.env.PATH }"),
			"app.js": "require('./package.json'); require('./ecosystem.config.js');" + serverScript}},
	}
}

func TestDeployLeavesSecretsOut(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	port := 3000
	for name, project := range secretProjects() {
		port++
		files := map[string]string{"app.js": serverScript}
		maps.Copy(files, project.files)
		for file, text := range files {
			files[file] = strings.NewReplacer("NAME", name, "VALUE", plainValue, "PORT", strconv.Itoa(port)).Replace(text)
		}
		out := runIn(t, n, writeProject(t, files), append([]string{"deploy", "-settle", "0"}, project.args...)...)
		var omitted []string
		for line := range strings.Lines(out) {
			if file, _, ok := strings.Cut(strings.TrimPrefix(line, "warning: "), " is not uploaded"); ok {
				omitted = append(omitted, file)
			}
		}
		if got := strings.Join(omitted, " "); got != project.omitted {
			t.Errorf("%s: left out %q, want %q\n%s", name, got, project.omitted, out)
		}
	}
	checkNoPlainValue(t, n)
}

func TestSiteKeepsItsPasswords(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	dir := writeProject(t, map[string]string{"index.html": "hello", "users": "ann:{PLAIN}" + plainValue,
		"site.yaml": "apps:\n- name: www\n  root: .\n  hosts: [www.test]\n  tls: off\n  locations:\n" +
			"    /admin: { basic_auth: { ann: " + plainValue + " } }\n    /staff: { basic_auth: users }\n",
		"pm2files.json": `{"static":[{"name":"files","path":".","port":8081,"basic_auth":{"username":"ann","password":"` + plainValue + `"}}],
			"apps":[]}`})
	runIn(t, n, dir, "start", "-settle", "0", "site.yaml")
	runIn(t, n, dir, "apply", "-settle", "0", "pm2files.json")
	runIn(t, n, dir, "plan", "pm2files.json") // exit code 0: encrypting the password does not count as a change
	runIn(t, n, dir, "serve", "-n", "flags", "-host", "flags.test", "-tls", "off", "-basic-auth", "ann:"+plainValue, "-detach",
		"-env", "PM2_SERVE_BASIC_AUTH_USERNAME=ann", "-env", "PM2_SERVE_BASIC_AUTH_PASSWORD="+plainValue)
	for _, port := range []int{80, 8081} {
		for path, want := range map[string]int{"/": 200, "/site.yaml": 404, "/pm2files.json": 404, "/users": 404} {
			if status, body := getPage(t, l, n.URL(port, path), "www.test", plainValue); status != want {
				t.Errorf("port %d, %s: %d %s", port, path, status, body)
			}
		}
	}
	if status, _ := getPage(t, l, n.URL(8081, "/"), "www.test", "wrong"); status != http.StatusUnauthorized {
		t.Errorf("with a wrong password: %d", status)
	}
	n.Must("snapshot", "save", "-plain", "-partial", filepath.Join(n.Dir, "saved.snap"))
	checkNoPlainValue(t, n)
}

func TestRollbackNamesRemovedPassword(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	s := suite.NewShop(t, n)
	s.Deploy(0, "-i", "1", "-settle", "0", "-host", "shop.test", "-tls", "off")
	s.SetVersion("2")
	s.Deploy(0, "-settle", "0")
	s.Deploy(0, "-settle", "0", "-basic-auth", "ann:secret")
	if r := n.Must("rollback", "-old-secrets", "shop"); !strings.Contains(r.Err, "removes basic_auth") {
		t.Errorf("rollback says:\n%s", r.Err)
	}
	if out := n.Must("audit", "-n", "1").Out; !strings.Contains(out, "guards=removes basic_auth") {
		t.Errorf("audit:\n%s", out)
	}
}

// auditCase is a command line that fails, and the entries that it adds to the audit log.
type auditCase struct{ line, want string }

func checkAudited(t *testing.T, n *lab.Node, dir string, flags []string, cases []auditCase) {
	t.Helper()
	entries := func() (all []string) {
		var a api.Audit
		if err := json.Unmarshal([]byte(n.Must("audit", "-json", "-n", "1000").Out), &a); err != nil {
			t.Fatal(err)
		}
		for _, e := range a.Entries {
			all = append(all, strings.Join(strings.Fields(fmt.Sprint(e.What, " ", e.App, " ", e.Outcome)), " "))
		}
		return all
	}
	known := len(entries())
	for _, c := range cases {
		cmd := n.Command(lab.Binary(t), slices.Concat(strings.Fields(c.line), flags)...) // the node is reachable only inside the lab
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "MESHNODE_DATA_DIR="+n.Dir)
		out, err := cmd.CombinedOutput()
		all := entries()
		if got := strings.Join(all[known:], "; "); err == nil || got != c.want {
			t.Errorf("%s: %v, entries %q, want %q\n%s", c.line, err, got, c.want, out)
		}
		known = len(all)
	}
}

// Refused commands appear in the audit log. The cases differ in command or app, because repeats within a second share an entry.
func TestRefusedVerbsAreAudited(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	dir := writeProject(t, map[string]string{"app.js": "setInterval(() => {}, 1000)",
		"broken.json": `{"script":"app.js","instances":99999}`,
		"env.json":    `{"name":"env","script":"app.js","env":{"A":"b"}}`,
		"secret.json": `{"name":"secret","script":"app.js","secret_env":{"A":"` + plainValue + `"}}`})
	runIn(t, n, dir, "deploy", "-detach", "env.json")
	runIn(t, n, dir, "apply", "-detach", "secret.json")
	runIn(t, n, dir, "snapshot", "save", "saved.snap")
	checkAudited(t, n, dir, nil, []auditCase{
		{"apply env.json", "apply env conflict"}, {"start broken.json", "start invalid"},
		{"deploy -n new -build false app.js", "deploy new invalid"},
		{"rollback env 9", "rollback env invalid"}, {"plan broken.json", ""},
	})
	asOperator := func(name string) []string {
		runIn(t, n, dir, "operator", "create", name)
		return []string{"-addr", n.IP + ":7946", "-cert", name + ".pem"}
	}
	checkAudited(t, n, dir, asOperator("vera"), []auditCase{
		{"deploy -n new app.js", "deploy new forbidden"}, {"deploy env.json", "deploy env forbidden"},
		{"apply secret.json", "apply secret forbidden"}, {"start secret.json", "start secret forbidden"},
		{"reload env.json", "reload env forbidden"}, {"restart secret.json", "restart secret forbidden"},
		{"start -n new app.js", "start new forbidden"}, {"serve -n files", "start files forbidden"},
		{"snapshot restore saved.snap -yes", "snapshot restore forbidden"},
		{"plan secret.json", ""}, {"snapshot save other.snap", "snapshot save forbidden"}, {"token list", ""},
	})
	checkAudited(t, n, dir, asOperator("victor"), []auditCase{
		{"reload env", "reload env forbidden"}, {"scale env 2", "scale env forbidden"}, {"stop env", "stop env forbidden"},
		{"delete env", "delete env forbidden"}, {"rollback env", "rollback env forbidden"}, {"promote env", "promote env forbidden"},
		{"flush env", "flush env forbidden"}, {"reset env", "reset env forbidden"}, {"signal HUP env", "signal env forbidden"},
		{"set forward=tls", "set forbidden"}, {"cert delete a.test", "cert delete forbidden"}, {"token create", "token create forbidden"},
		{"key rotate", "key rotate forbidden"}, {"operator revoke vera", "operator revoke forbidden"},
		{"force-leave h9", "force-leave forbidden"}, {"recover -lost h9 -yes", "recover forbidden"},
	})
	revoked := asOperator("rita")
	n.Must("operator", "revoke", "rita")
	checkAudited(t, n, dir, revoked, []auditCase{
		{"stop env", "stop env forbidden"}, {"deploy env.json", "deploy forbidden"}, {"start app.js", "start forbidden"}, {"status", ""},
	})
	checkNoPlainValue(t, n)
}
