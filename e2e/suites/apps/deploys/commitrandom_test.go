package deploys

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// inventoryServer responds with its version, the variables that begin with X_, and every file that the commit lacks, in hexadecimal.
const inventoryServer = `const fs = require('fs'), has = { version: fs.readFileSync('VERSION', 'utf8') }
for (const name of fs.readdirSync('.', { recursive: true }))
  if (fs.statSync(name).isFile() && !/^(server.js|VERSION|meshnode.yaml|\.gitignore|\.meshnode.*)$/.test(name))
    has['file:' + name] = fs.readFileSync(name, 'hex')
for (const name in process.env) if (name.startsWith('X_')) has[name] = process.env[name]
require('http').createServer((q, s) => s.end(JSON.stringify(has))).listen(3000)`

// team deploys one project from a laptop, a fresh clone and CI. All names and values are random.
type team struct {
	*project.Project // the laptop
	random           *rand.Rand
	model            settingsModel
	values           map[string][]string // all that each setting has ever had

	secret, keyFile string // the settings that deploys bring, besides .env
	wide            string // a secret that only "change" sets
	plain, plainURL string // a variable of the app file, and its value

	commits     int
	canRollBack bool
	isShared    map[string]bool // by the flag of a stage or preview
}

func TestOnlyTheCommitAndNamedSettingsReachAnApp(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	seeds := uint64(2)
	if suite.Full() {
		seeds = 20
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			tm := newTeam(t, seed)
			tm.deploy("laptop", map[string]string{tm.secret: tm.draw(tm.secret), tm.keyFile: tm.draw(tm.keyFile),
				envFile: tm.draw(envFile)}, "")
			tm.N.Must("preview", "set", "-project", "shop", "-public")
			for range 20 {
				tm.step()
				tm.checkProduction()
			}
		})
	}
}

const envFile = "file:.env"

func newTeam(t *testing.T, seed uint64) *team {
	l := lab.New(t, 1)
	l.NeedIsolation()
	tm := &team{random: rand.New(rand.NewPCG(seed, 139)), values: map[string][]string{}, isShared: map[string]bool{}}
	tm.Project = &project.Project{Shop: suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), "shop"), N: l.Cluster()[0]}, Lab: l}
	tm.model = settingsModel{stored: map[string]string{}, fromCI: map[string]string{}, fromDeploy: map[string]string{}}
	tm.secret, tm.wide, tm.plain = tm.nameVariable(), tm.nameVariable(), tm.nameVariable()
	tm.plainURL = tm.word() + "." + tm.word()
	keyPath := tm.word() + "/" + tm.word()
	tm.keyFile = "file:" + keyPath

	const site = "script: server.js, instances: 1, tls: off, rollout: { watch: 0 }"
	tm.Apps(fmt.Sprintf("name: shop, hosts: [shop.test], secret_env: [%s], %s", tm.secret, site),
		fmt.Sprintf("name: feed, hosts: [feed.test], env: { %s: %s }, %s", tm.plain, tm.plainURL, site))
	tm.Write("server.js", inventoryServer)
	tm.Write(".meshnodeignore", "!/"+keyPath)
	commitAll(tm.Project, ".env", "/"+keyPath)
	return tm
}

func (tm *team) word() string {
	letters := make([]byte, 4+tm.random.IntN(8))
	for i := range letters {
		letters[i] = byte('a' + tm.random.IntN(26))
	}
	return string(letters)
}

func (tm *team) nameVariable() string { return "X_" + strings.ToUpper(tm.word()) }

// draw returns a value that the setting has never had. Half of the keys are binary.
func (tm *team) draw(setting string) string {
	value := tm.word() + "-" + tm.word()
	if setting == envFile {
		value = strings.ToUpper(tm.word()) + "=" + value + "\n"
	}
	if setting == tm.keyFile && tm.random.IntN(2) == 0 {
		value = "\xff\xfe\x00" + value
	}
	tm.values[setting] = append(tm.values[setting], value)
	return value
}

// bring draws what a machine has of each setting: nothing, the stored value, an earlier one, or a new one.
func (tm *team) bring() map[string]string {
	brought := make(map[string]string)
	for _, setting := range []string{tm.secret, tm.keyFile, envFile} {
		switch tm.random.IntN(5) {
		case 0:
			brought[setting] = tm.draw(setting)
		case 1:
			brought[setting] = tm.values[setting][tm.random.IntN(len(tm.values[setting]))]
		case 2, 3:
			brought[setting] = tm.model.stored[setting]
		}
	}
	return brought
}

func (tm *team) step() {
	switch n := tm.random.IntN(12); {
	case n < 3:
		brought := tm.bring()
		names := append(slices.Sorted(maps.Keys(brought)), "")
		tm.deploy("laptop", brought, names[tm.random.IntN(len(names))])
	case n < 6:
		tm.deploy("CI", tm.bring(), "")
	case n < 7:
		tm.deploy("clone", nil, "")
	case n < 9:
		tm.change([]string{tm.secret, tm.keyFile, tm.wide}[tm.random.IntN(3)])
	case n < 10:
		tm.deployCopy([]string{"-stage", "-preview"}[tm.random.IntN(2)])
	case tm.canRollBack:
		tm.T.Log("rollback")
		tm.N.Must("rollback", "shop")
		tm.model.rollBack()
		tm.canRollBack = false
	}
}

// run commits a new version, gives a machine these settings, and runs a command there. The laptop also gets one more ignored file.
func (tm *team) run(machine string, brought map[string]string, args ...string) lab.Result {
	tm.commits++
	tm.Write("VERSION", strconv.Itoa(tm.commits))
	junk := []string{tm.word() + "." + tm.word()[:3], tm.word() + "/" + tm.word(), ".env." + tm.word()}[tm.random.IntN(3)]
	tm.Write(junk, tm.word())
	entry, _, _ := strings.Cut(junk, "/")
	fixture.RunShell(tm.T, tm.Dir, "printf '\\n/"+entry+"' >>.gitignore && rm -f .env "+strings.TrimPrefix(tm.keyFile, "file:")+
		" && git add -A && git -c user.name=ann -c user.email=ann@shop.test commit -qm next")

	folder := tm.Shop
	if machine != "laptop" {
		folder.Dir = filepath.Join(tm.T.TempDir(), "shop")
		fixture.RunShell(tm.T, tm.Dir, "git clone -q . "+folder.Dir)
	}
	command := []string{"HOME=" + tm.T.TempDir(), tm.nameVariable() + "=" + tm.word(), "CI=" + strconv.FormatBool(machine == "CI")}
	for setting, value := range brought {
		if path, isFile := strings.CutPrefix(setting, "file:"); isFile {
			folder.Write(path, value)
		} else {
			command = append(command, setting+"="+value)
		}
	}

	r := tm.N.RunIn(folder.Dir, "env", slices.Concat(command, []string{lab.Binary(tm.T)}, args, []string{"-settle", "0"})...)
	tm.T.Logf("%s with %q: %s: exit %d\n%s", machine, brought, strings.Join(args, " "), r.Code, r.Err)
	return r
}

func (tm *team) deploy(machine string, brought map[string]string, named string) {
	args := []string{"deploy", "-project", "shop"}
	if named != "" {
		args = append(args, "-secret-env", named)
	}
	r := tm.run(machine, brought, args...)

	passes := tm.model.deploy(tm.commits, brought, named, machine == "CI")
	if want := map[bool]int{true: 0, false: 2}[passes]; r.Code != want {
		tm.T.Fatalf("exit %d, want %d", r.Code, want)
	}
	if passes {
		tm.canRollBack = tm.model.previousVersion > 0
	}
}

func (tm *team) change(setting string) {
	value := tm.draw(setting)
	if r := tm.run("laptop", map[string]string{setting: value}, "change", "shop", "-secret-env", setting); r.Code != 0 {
		tm.T.Fatal("the change has failed")
	}
	_, isRotation := tm.model.stored[setting]
	tm.model.change(setting, value)
	tm.canRollBack = isRotation
}

// deployCopy deploys a stage or a preview from a machine that has all of production's files.
func (tm *team) deployCopy(flag string) {
	name := map[string]string{"-stage": "qa", "-preview": "pr-" + strconv.Itoa(tm.commits)}[flag]
	machine := []string{"laptop", "CI"}[tm.random.IntN(2)]
	own := tm.word() + "-" + tm.word()
	brought := map[string]string{tm.secret: own, tm.keyFile: tm.model.stored[tm.keyFile], envFile: tm.model.stored[envFile]}
	args := []string{"deploy", "-project", "shop", flag, name, "-secret-env", tm.secret}
	if !tm.isShared[flag] {
		project.ExpectText(tm.T, tm.run(machine, brought, args...), "nothing was changed", "-shared-env "+tm.plain)
		args = append(args, "-shared-env", tm.plain)
		tm.isShared[flag] = true
	}
	if r := tm.run(machine, brought, args...); r.Code != 0 {
		tm.T.Fatal("the deploy has failed")
	}

	version := strconv.Itoa(tm.commits)
	tm.expect(name+".shop.test", map[string]string{"version": version, tm.secret: own})
	tm.expect(name+".feed.test", map[string]string{"version": version, tm.plain: tm.plainURL})
}

func (tm *team) checkProduction() {
	shop := maps.Clone(tm.model.stored)
	shop["version"] = strconv.Itoa(tm.model.version)
	tm.expect("shop.test", shop)

	feed := maps.Clone(shop)
	delete(feed, tm.secret)
	feed[tm.plain] = tm.plainURL
	tm.expect("feed.test", feed)
}

func (tm *team) expect(host string, want map[string]string) {
	tm.T.Helper()
	body, err := traffic.AskSite(tm.T.Context(), tm.Lab, tm.N.URL(80, "/"), host)
	var got map[string]string
	if err != nil || json.Unmarshal([]byte(body), &got) != nil {
		tm.T.Fatalf("%s responds with %q, %v", host, body, err)
	}
	for name, value := range got {
		if strings.HasPrefix(name, "file:") {
			content, _ := hex.DecodeString(value) // the comparison fails
			got[name] = string(content)
		}
	}
	if !maps.Equal(got, want) {
		tm.T.Fatalf("%s has\n%q, want\n%q", host, got, want)
	}
}
