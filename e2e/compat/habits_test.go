package compat

import (
	"bytes"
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

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
	"meshnode/node/api"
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
	Metrics     []string            `json:"metrics"` // names that /metrics shows
}

var record = flag.String("record", "", "the commit of a release whose data folders and answers are to be recorded")

// scriptsOf are the invocations that are recorded of a release, in their order. DIR is a folder with the files of prepareScripts.
func scriptsOf() []string {
	return strings.Split(strings.TrimSpace(`
version -json
validate -json DIR/every.yaml
validate -json -env production -only own DIR/every.yaml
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
delete -json typed
delete nosuch
delete all
`), "\n")
}

// whole are the verbs whose JSON must keep its values: what a file's keys mean.
var whole = []string{"validate"}

// prepareScripts writes the files that the invocations name.
func prepareScripts(t *testing.T, dir string) {
	t.Helper()
	every, err := os.ReadFile(filepath.Join("testdata", "every.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	app, err := os.ReadFile(lab.App(t, "release.js"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"every.yaml":   string(every),
		"mistake.yaml": "apps:\n  - { name: web, script: app.js, instnces: 2 }\n",
		"app.js":       string(app),
		"broken.js":    "console.error('no database'); process.exit(3);\n",
		"api-server":   "#!/bin/sh\nexec sleep 1000\n",
		"ecosystem.config.js": "module.exports = { apps: [{ name: 'several', script: 'app.js', args: '3000', instances: 1, exec_mode: 'cluster', " +
			"env: { GREETING: 'hello' }, secret_env: { PASSWORD: 'sesame' } }] };\n",
	} {
		fixture.WriteExecutable(t, filepath.Join(dir, name), []byte(text), 0o755)
	}
}

// do runs an invocation at a node, and returns what came of it.
func do(t *testing.T, n *lab.Node, program, dir string, args []string) (habit, lab.Result) {
	t.Helper()
	real := slices.Clone(args)
	for i := range real {
		real[i] = strings.ReplaceAll(real[i], "DIR", dir)
	}
	r := n.RunBy(program, real...)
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
	metricRow = regexp.MustCompile(`(?m)^# TYPE (\S+ \S+)$`)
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
	help := func(topic ...string) string { // a version without -all shows everything anyway
		if r := n.RunBy(program, append([]string{"help", "-all"}, topic...)...); r.Code == 0 {
			return r.Out
		}
		return n.RunBy(program, append([]string{"help"}, topic...)...).Out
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

// metrics are the names and kinds that a node shows.
func metrics(t *testing.T, n *lab.Node) []string {
	t.Helper()
	out, err := n.Command("node", "-e", "fetch(process.argv[1]).then(r => r.text()).then(t => process.stdout.write(t))", "http://127.0.0.1:7947/metrics").Output()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, row := range metricRow.FindAllStringSubmatch(string(out), -1) {
		names = append(names, row[1])
	}
	return names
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
	for _, line := range scriptsOf() {
		h, r := do(t, n, program, dir, strings.Fields(line))
		t.Logf("%s: exit %d %s", line, h.Code, r.Err)
		out.Invocations = append(out.Invocations, h)
	}
	out.Metrics = metrics(t, n)
	return out
}

// TestRecordRelease keeps the data folders of a release, and writes down what scripts may know of it, from two runs: what one of them lacks depends on
// something else.
func TestRecordRelease(t *testing.T) {
	commit := *record
	if commit == "" {
		t.Skip("needs -record with the commit of a release")
	}
	lab.NeedNode(t)
	program, to := lab.Release(t, commit), filepath.Join("testdata", commit[:7])
	if err := os.MkdirAll(to, 0o755); err != nil {
		t.Fatal(err)
	}
	recordFolders(t, program, to)
	both, other := habitsOf(t, program), habitsOf(t, program)
	for i := range both.Invocations {
		a, b := &both.Invocations[i], other.Invocations[i]
		if a.Code != b.Code || len(kept("", a.Value, b.Value)) > 0 {
			t.Errorf("%v has no sure outcome: exit %d and %d", a.Args, a.Code, b.Code)
		}
		maps.DeleteFunc(a.Fields, func(k, v string) bool { return b.Fields[k] != v })
	}
	both.Metrics = slices.DeleteFunc(both.Metrics, func(m string) bool { return !slices.Contains(other.Metrics, m) })
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetIndent("", " ")
	if err := e.Encode(both); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(to, "habits.json"), text.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// corrected are results of former releases that were wrong, by invocation and place, and why. What is right now is no break.
var corrected = map[string]string{
	"validate -json DIR/every.yaml: [0].process.filter_env[0] was SECRET_* and is *SECRET_*":    "PM2 takes an entry of the list for any part of a name, not for its beginning",
	"validate -json DIR/every.yaml: [0].process.secret_env.PASSWORD was sesame and is (secret)": "what is printed lands in logs of builds, where secrets have no place",
}

// What was written against the command line of a release works with the newest one: verbs, flags, exit codes, the fields of -json, the meaning of an app
// file's keys, and the names of metrics.
func TestFormerScripts(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for _, commit := range fixture.Releases() {
		t.Run(commit[:7], func(t *testing.T) {
			if !suite.Full() && commit != fixture.FirstRelease && commit != fixture.LastRelease() {
				t.Skip("make test-compat runs the scripts of the releases in between")
			}
			raw, err := os.ReadFile(filepath.Join("testdata", commit[:7], "habits.json"))
			if err != nil {
				t.Fatal(err)
			}
			var old habits
			if err := json.Unmarshal(raw, &old); err != nil || len(old.Invocations) == 0 {
				t.Fatalf("%d invocations, %v", len(old.Invocations), err)
			}
			n, dir := oneNode(t, lab.Binary(t))
			now := flags(n, lab.Binary(t))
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
				is, r := do(t, n, lab.Binary(t), dir, was.Args)
				for _, change := range changes(was, is) {
					if what := strings.Join(was.Args, " ") + ": " + change; corrected[what] == "" {
						t.Errorf("%s\n%s%s", what, r.Out, r.Err)
					}
				}
			}
			shown := metrics(t, n)
			for _, m := range old.Metrics {
				if !slices.Contains(shown, m) {
					t.Errorf("there is no metric %s any more", m)
				}
			}
		})
	}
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
