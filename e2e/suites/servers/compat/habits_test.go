package compat

import (
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/node/portable/api"
)

// habit is one invocation that people have in their scripts, and what they know of its outcome.
type habit struct {
	Args   []string          `json:"args"`
	Code   int               `json:"code"`
	Fields map[string]string `json:"fields,omitempty"` // Fields are the types of what -json prints, by their place
	Value  any               `json:"value,omitempty"`  // Value is all of it, where that must stay
}

// habits are those of one release.
type habits struct {
	Invocations []habit             `json:"invocations"`
	Flags       map[string][]string `json:"flags"`   // by verb, other names of verbs too
	Metrics     []string            `json:"metrics"` // those of the manual that /metrics shows, with their types
}

var record = flag.String("record", "", "the commit of a release whose data folders and answers are to be recorded")

// script has the invocations that are recorded of a release, in their order. DIR is a folder with the files of prepareScripts.
const script = `
version -json
validate -json DIR/every.yaml
validate -json -env production -only own DIR/every.yaml
validate -json DIR/meshnode.yaml
validate DIR/mistake.yaml
plan -json DIR/ecosystem.config.js
start -json DIR/ecosystem.config.js
start DIR/ecosystem.config.js
plan -json DIR/ecosystem.config.js
apply -json DIR/ecosystem.config.js
start -json -n typed -i 1 -env GREETING=a -max-memory-restart 300M DIR/app.js -- 3200
start -n typed -i 1 DIR/app.js -- 3200
start -n broken -i 1 DIR/broken.js
start -nosuch DIR/app.js
start DIR/nosuch.js
list -json
ls
jlist
status -json
status
members -json
describe -json several
describe nosuch
env -json several
pid -json several
explain -json several
logs -json -lines 5 several
scale -json several 2
scale several +1
scale several -1
scale nosuch 2
reload -json several
reload nosuch
restart -json several
startOrReload DIR/ecosystem.config.js
releases -json several
rollback several 9
signal SIGWINCH several
signal SIGNOSUCH several
reset all
flush several
reloadLogs
stop -json several
start -json several
stop nosuch
set -json forward=plain idle_timeout=1h
set -json
set nosuch=1
token create -json -ttl 10m -uses 2
token list -json
token revoke nosuch
operator create -json -out DIR/bob.pem bob
operator list -json
operator revoke bob
admit -json
audit -json
snapshot save -json DIR/kept.snapshot
snapshot inspect -json DIR/kept.snapshot
upgrade DIR/app.js
force-leave nosuch
save
nosuch
resurrect
dump
whoami -json
keygen -json
help deploy
completion bash
import DIR/Caddyfile
startup -print
isolate -print
unstartup -h
dashboard -h
top -h
run -h
server remove nosuch
context list -json
context use nosuch
cert import -json DIR/cert.pem DIR/key.pem
cert list -json
deploy -json -dry-run
deploy -json -settle 0 -i 1 -host shop.test -tls manual -shared uploads -secret-env PASSWORD=sesame
change -json shop -settle 0 -env GREETING=b
rollback -json shop
promote shop
exec shop -- touch uploads/photo
exec shop -- false
data list -json shop
db list -json
db url -json
db backup -json
host add -json shop www.customer.test
host list -json shop
hosts list shop www.customer.test
host remove -json shop www.customer.test
host add nosuch www.customer.test
purge -json shop /pricing -tag products
purge nosuch
operator create -json -role previews -project shop -out DIR/ci.pem ci
operator create -role hosts -out DIR/signup.pem signup
preview set -json -public=false -keep 72h
deploy -json -settle 0 -preview pr-1
preview list -json
preview delete -json pr-1
preview delete pr-1
routes -json shop
events
doctor
log -lines 1 shop
show shop
ps
snapshot save -json -shared DIR/shared.snapshot
snapshot restore -json -yes DIR/shared.snapshot
snapshot save -json -plain -partial DIR/plain.snapshot
snapshot decrypt DIR/shared.snapshot
data forget shop
data move shop
init -yaml
serve -json -n files DIR/public 3300
rm files
cert delete -json shop.test
drain h1
drain -json -undo h1
recover -lost nosuch
leave nosuch
kill -h
key rotate -json
delete -json typed
delete nosuch
delete all
`

// whole are the verbs whose JSON must keep its values: what a file's keys mean.
var whole = []string{"validate"}

func readTestdata(t *testing.T, name string) []byte {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// prepareScripts writes the files that the invocations name.
func prepareScripts(t *testing.T, dir string) {
	t.Helper()
	every := string(readTestdata(t, "every.yaml"))
	app, err := os.ReadFile(lab.App(t, "release.js"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"every.yaml":    every,
		"meshnode.yaml": every, // under this name, the defaults are not PM2's
		"mistake.yaml":  "apps:\n  - { name: web, script: app.js, instnces: 2 }\n",
		"app.js":        string(app),
		"broken.js":     "console.error('no database'); process.exit(3);\n",
		"api-server":    "#!/bin/sh\nexec sleep 1000\n",
		"clients.pem":   string(readTestdata(t, "clients.pem")),
		"page.html":     "soon",
		"Caddyfile":     "shop.test {\n\treverse_proxy 127.0.0.1:3000\n}\n",
		"ecosystem.config.js": "module.exports = { apps: [{ name: 'several', script: 'app.js', args: '3000', instances: 1, " +
			"exec_mode: 'cluster', env: { GREETING: 'hello' }, secret_env: { PASSWORD: 'sesame' } }] };\n",
	} {
		fixture.WriteExecutable(t, filepath.Join(dir, name), []byte(text), 0o755)
	}
	fixture.WriteFile(t, filepath.Join(dir, "public/index.html"), "hello")
	fixture.WriteFile(t, filepath.Join(dir, "shop/package.json"), `{"name": "shop", "scripts": {"start": "node server.js"}}`)
	fixture.WriteFile(t, filepath.Join(dir, "shop/server.js"), "require('http').createServer((q, s) => s.end()).listen(3400)")
	lab.SelfSignedFor(t, 365*24*time.Hour, dir, "shop.test")
}

// do runs an invocation at a node, and returns what came of it.
func do(t *testing.T, n *lab.Node, program, dir string, args []string) (habit, lab.Result) {
	t.Helper()
	real := slices.Clone(args)
	for i := range real {
		real[i] = strings.ReplaceAll(real[i], "DIR", dir)
	}
	// Contexts are kept in the user's home.
	r := n.RunIn(filepath.Join(dir, "shop"), "env", append([]string{"HOME=" + dir, "XDG_CONFIG_HOME=", program}, real...)...)
	out := habit{Args: args, Code: r.Code}
	if !slices.Contains(args, "-json") && args[0] != "jlist" {
		return out, r
	}
	out.Fields = make(map[string]string)
	for d := json.NewDecoder(strings.NewReader(strings.ReplaceAll(r.Out, dir, "DIR"))); ; {
		var v any
		err := d.Decode(&v)
		if errors.Is(err, io.EOF) {
			return out, r
		}
		if err != nil {
			t.Fatalf("%v: %v: %s", args, err, r.Out)
		}
		if slices.Contains(whole, args[0]) {
			out.Value = v
		}
		shape(out.Fields, "", v)
	}
}

// shape notes the types of a value and of all that is in it.
func shape(into map[string]string, at string, v any) {
	kind := "null"
	switch v := v.(type) {
	case map[string]any:
		kind = "object"
		for k, e := range v {
			shape(into, at+"."+k, e)
		}
	case []any:
		kind = "list"
		for _, e := range v {
			shape(into, at+"[]", e)
		}
	case string:
		kind = "text"
	case float64:
		kind = "number"
	case bool:
		kind = "boolean"
	}
	if had := into[at]; had != "" && had != kind {
		kind = "various"
	}
	into[at] = kind
}

// kept reports what of an old value a new one does not have any more; what came in addition does not matter.
func kept(at string, old, now any) (lost []string) {
	switch old := old.(type) {
	case map[string]any:
		now, _ := now.(map[string]any)
		for _, k := range slices.Sorted(maps.Keys(old)) {
			lost = append(lost, kept(at+"."+k, old[k], now[k])...)
		}
		return lost
	case []any:
		if now, ok := now.([]any); ok && len(now) == len(old) {
			for i := range old {
				lost = append(lost, kept(fmt.Sprintf("%s[%d]", at, i), old[i], now[i])...)
			}
			return lost
		}
	default:
		if old == now {
			return nil
		}
	}
	return []string{fmt.Sprintf("%s was %v and is %v", at, old, now)}
}

var (
	flagLine  = regexp.MustCompile(`(?m)^  (-[a-z].*?)(?:  |$)`)
	flagName  = regexp.MustCompile(`-[a-z][a-z-]*`)
	verbLine  = regexp.MustCompile(`(?m)^  ([a-zA-Z][a-zA-Z, -]*?)  `)
	metricRow = regexp.MustCompile(`(?m)^(?:# HELP \S+ (.*)\n)?# TYPE (\S+ \S+)$`)
)

// flags are the flags of the node ("") and of every verb, as help names them.
func flags(n *lab.Node, program string) map[string][]string {
	out := make(map[string][]string)
	of := func(text string) []string {
		var names []string
		for _, line := range flagLine.FindAllStringSubmatch(text, -1) {
			names = append(names, flagName.FindAllString(strings.Split(line[1], " ")[0]+" "+line[1], -1)...)
		}
		slices.Sort(names)
		return slices.Compact(names)
	}
	help := func(topic ...string) string {
		return n.RunBy(program, append([]string{"help", "-all"}, topic...)...).Out
	}
	main := help()
	out[""] = of(main)
	commands := main[strings.Index(main, ":\n"):strings.Index(main, "Flags of the node")]
	for _, line := range verbLine.FindAllStringSubmatch(commands, -1) {
		for verb := range strings.SplitSeq(line[1], ", ") {
			text := help(verb)
			out[verb] = of(text)
			if also := otherWords.FindStringSubmatch(text); also != nil { // which the list of verbs leaves out where they are many
				for word := range strings.SplitSeq(also[1], ", ") {
					out[word] = of(help(word))
				}
			}
		}
	}
	return out
}

var otherWords = regexp.MustCompile(`(?m)^Also: (.+)$`)

// metrics returns the help texts of what a node shows, by name and kind.
func metrics(t *testing.T, n *lab.Node) map[string]string {
	t.Helper()
	out, err := n.Command("node", "-e", "fetch(process.argv[1]).then(r => r.text()).then(t => process.stdout.write(t))", "http://127.0.0.1:7947/metrics").Output()
	if err != nil {
		t.Fatal(err)
	}
	helps := map[string]string{}
	for _, row := range metricRow.FindAllStringSubmatch(string(out), -1) {
		helps[row[2]] = row[1]
	}
	return helps
}

// oneNode is a node of a lab of its own, with the files of the invocations.
func oneNode(t *testing.T, program string) (*lab.Node, string) {
	t.Helper()
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	n := l.Host(1).Prepare()
	n.Program = program
	n.Restart()
	n.Voters(20*time.Second, 1, 1)
	dir := t.TempDir()
	prepareScripts(t, dir)
	return n, dir
}

// habitsOf tries all invocations at a node of that program.
func habitsOf(t *testing.T, program string) habits {
	t.Helper()
	n, dir := oneNode(t, program)
	out := habits{Flags: flags(n, program)}
	for line := range strings.SplitSeq(strings.TrimSpace(script), "\n") {
		h, r := do(t, n, program, dir, strings.Fields(line))
		t.Logf("%s: exit %d %s", line, h.Code, r.Err)
		out.Invocations = append(out.Invocations, h)
	}
	page := readFormerPage(t, "metrics.md")
	for metric, help := range metrics(t, n) {
		if isDocumented(page, strings.Fields(metric)[0], help) {
			out.Metrics = append(out.Metrics, metric)
		}
	}
	slices.Sort(out.Metrics)
	return out
}

// recordHabits writes down what scripts may know of a release, from two runs: what one of them lacks depends on something else.
func recordHabits(t *testing.T, program, to string) {
	t.Helper()
	both, other := habitsOf(t, program), habitsOf(t, program)
	for i := range both.Invocations {
		a, b := &both.Invocations[i], other.Invocations[i]
		if a.Code != b.Code || len(kept("", a.Value, b.Value)) > 0 {
			t.Errorf("%v has no sure outcome: exit %d and %d", a.Args, a.Code, b.Code)
		}
		maps.DeleteFunc(a.Fields, func(k, v string) bool { return b.Fields[k] != v })
	}
	both.Metrics = slices.DeleteFunc(both.Metrics, func(m string) bool { return !slices.Contains(other.Metrics, m) })
	writeJSON(t, filepath.Join(to, "habits.json"), both)
}

func TestRecordRelease(t *testing.T) {
	commit := *record
	if commit == "" {
		t.Skip("needs -record with the commit of a release")
	}
	lab.NeedNode(t)
	program := lab.Release(t, commit)
	to := fixture.Mkdir(t, filepath.Join("testdata", commit[:7]))
	t.Run("folders", func(t *testing.T) { recordFolders(t, program, to) })
	t.Run("shop", func(t *testing.T) { recordShop(t, program, to) })
	t.Run("habits", func(t *testing.T) { recordHabits(t, program, to) })
}

// What was written by the manual of the last release works with this version: verbs, flags, exit codes, the fields of -json, the meaning
// of an app file's keys, and the names of metrics.
func TestFormerScripts(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	var old habits
	readJSON(t, filepath.Join("testdata", fixture.LastRelease()[:7], "habits.json"), &old)
	if len(old.Invocations) == 0 || len(old.Flags) == 0 || len(old.Metrics) == 0 {
		t.Fatal("the recording is not complete")
	}
	n, dir := oneNode(t, lab.Binary(t))
	now := flags(n, lab.Binary(t))
	delete(old.Flags, "split") // the changelog says that it is gone
	for _, verb := range slices.Sorted(maps.Keys(old.Flags)) {
		if _, ok := now[verb]; !ok {
			t.Errorf("there is no verb %s any more", verb)
		}
		for _, flag := range old.Flags[verb] {
			if !slices.Contains(now[verb], flag) {
				t.Errorf("meshnode %s has no flag %s any more", verb, flag)
			}
		}
	}
	for _, was := range old.Invocations {
		if was.Fields[".warnings[]"] != "" {
			awaitWarning(t, n)
		}
		if was.Args[0] == "version" && !isBuiltInClone(t, lab.Binary(t)) {
			delete(was.Fields, ".revision") // as the manual says
		}
		is, r := do(t, n, lab.Binary(t), dir, was.Args)
		for _, change := range changes(was, is) {
			t.Errorf("%s: %s\n%s%s", strings.Join(was.Args, " "), change, r.Out, r.Err)
		}
	}
	shown := metrics(t, n)
	for _, m := range old.Metrics {
		if _, ok := shown[m]; !ok {
			t.Errorf("there is no metric %s any more", m)
		}
	}
}

func isBuiltInClone(t *testing.T, program string) bool {
	t.Helper()
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Contains(info.String(), "vcs.revision=")
}

// awaitWarning waits until the warning about the app broken stays. Before its third crash, there is none while its worker starts.
func awaitWarning(t *testing.T, n *lab.Node) {
	t.Helper()
	lab.Eventually(t, time.Minute, func() error {
		status, err := n.Status()
		if err == nil && !slices.ContainsFunc(status.Apps, func(a api.AppStatus) bool { return a.App == "broken" && a.Restarts >= 3 }) {
			return errors.New("the app broken has not been restarted three times")
		}
		return err
	})
}

// changes are what a script would stumble over.
func changes(was, is habit) (out []string) {
	if is.Code != was.Code {
		out = append(out, fmt.Sprintf("exit %d, was %d", is.Code, was.Code))
	}
	for _, at := range slices.Sorted(maps.Keys(was.Fields)) {
		if now := is.Fields[at]; now != was.Fields[at] {
			out = append(out, fmt.Sprintf("%s is of type %q, was %q", at, now, was.Fields[at]))
		}
	}
	return append(out, kept("", was.Value, is.Value)...)
}
