package cli

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestCompletions(t *testing.T) {
	synctest.Test(t, testCompletions) // fake time, because completion ignores a slow node
}

func testCompletions(t *testing.T) {
	node := &fakeNode{status: api.Status{Apps: []api.AppStatus{{App: "api"}, {App: "shop"}}}}
	term := pipedTerminal(t, node.routes()...)
	for typed, want := range map[string]string{
		"versi":         "version\t" + versionVerb().brief + "\n",
		"-jo":           "-join\thost[:port] of a server to join; repeatable, or comma-separated\n",
		"start -namesp": "-namespace\tgroup of apps; commands accept it as an app name\n",
		"help versi":    "version\t" + versionVerb().brief + "\n",
		"reload s":      "shop\n", "reload a": "all\napi\n", "token re": "revoke\n", "snapshot i": "inspect\n", "start a": "",
		"versoin x": "",
	} {
		term.expect(t, "completion words -- "+typed, exitDone, want, "")
	}
	if code := term.run(t, "completion words --"); code != exitDone || strings.Count(term.out.String(), "\n") != len(verbs()) {
		t.Errorf("%d\n%s", code, term.out)
	}
	term = offline(t)
	term.expect(t, "completion words -- reload a", exitDone, "all\n", "")
	term.expect(t, "completion", exitFailed, "", "meshnode: for which shell? there are bash, zsh and fish\nsee: meshnode help completion\n")
	term.expect(t, "completion tcsh", exitFailed, "", "meshnode: there is no completion for \"tcsh\"; there are bash, zsh and fish\nsee: meshnode help completion\n")
	term.expect(t, "completion words", exitFailed, "", "meshnode: there is no completion for \"words\"; there are bash, zsh and fish\nsee: meshnode help completion\n")
	term.expect(t, "completion bash x", exitFailed, "", "meshnode: \"x\" is one argument too many\nsee: meshnode help completion\n")
}

// Completion never executes any part of an app name, and the shell passes the name to the program unchanged.
func TestCompletionIsData(t *testing.T) {
	names := []string{"x$(touch ran)", "x`touch ran`", "x;touch ran", "x'y", `x"y`, `x\y`, "x y", "x*", "x{a,b}", "x!y", "x:y", "x&touch ran", "x|y", "x<y>", "x#y", "x~", "x[1]", "x%y", "x=y", "xé"}
	r := rand.New(rand.NewPCG(1, 2))
	const alphabet = "$(){}[]<>|&;'\"\\!*?~#% =:@^-ab\u00e9\u6f22`"
	for len(names) < 300 {
		name := "x"
		for range 1 + r.IntN(8) {
			name += string([]rune(alphabet)[r.IntN(len([]rune(alphabet)))])
		}
		if spec.ValidateName(name) == nil && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for shell, invoke := range map[string]string{
		"bash": `COMP_WORDS=(meshnode stop x) COMP_CWORD=2; _meshnode meshnode; for one in "${COMPREPLY[@]}"; do eval "set -- $one"; printf '%s\n' "$1"; done`,
		"fish": `complete -C "meshnode stop x" | while read -l -d \t found _; eval "set one "(string escape -- $found); echo $one; end`,
		"zsh":  `_describe() { for one in "${(@P)2}"; do one=${one//\\:/:}; print -r -- "${one//\\\\/\\}"; done; }; words=(meshnode stop x) CURRENT=3; _meshnode`,
	} {
		path, err := exec.LookPath(shell)
		if err != nil {
			t.Logf("there is no %s here", shell)
			continue
		}
		dir := t.TempDir()
		program := "#!/bin/sh\ncat names\n"
		if err := errors.Join(os.WriteFile(filepath.Join(dir, "meshnode"), []byte(program), 0o755), os.WriteFile(filepath.Join(dir, "names"), []byte(strings.Join(names, "\n")+"\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
		script := completionScripts()[shell] + invoke
		if shell == "zsh" {
			script = "compdef() { :; }\n" + script
		}
		c := exec.Command(path, "-c", script)
		c.Dir, c.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "LANG=C.UTF-8"}
		out, err := c.CombinedOutput()
		got := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
		slices.Sort(got) // fish sorts its completions
		if diff := cmp.Diff(names, got); err != nil || diff != "" {
			t.Errorf("%s: %v\n-want +got:\n%s", shell, err, diff)
		}
		if _, err := os.Stat(filepath.Join(dir, "ran")); err == nil {
			t.Errorf("%s has run what is in a name", shell)
		}
	}
}

// Each installed shell accepts its completion script and offers the words that the program prints.
func TestCompletionInShells(t *testing.T) {
	dir := t.TempDir()
	program := "#!/bin/sh\n[ \"$*\" = \"completion words -- reload sh\" ] && printf 'shop\\tan app: one\\nshow\\n'\n"
	if err := os.WriteFile(filepath.Join(dir, "meshnode"), []byte(program), 0o755); err != nil {
		t.Fatal(err)
	}
	for shell, invoke := range map[string]string{
		"bash": `COMP_WORDS=(meshnode reload sh) COMP_CWORD=2; _meshnode meshnode; echo "${COMPREPLY[@]}"`,
		"zsh":  `_describe() { echo ${(P)2}; }; words=(meshnode reload sh) CURRENT=3; _meshnode`,
		"fish": `complete -C "meshnode reload sh"`,
	} {
		path, err := exec.LookPath(shell)
		if err != nil {
			t.Logf("there is no %s here", shell)
			continue
		}
		script := completionScripts()[shell] + invoke
		if shell == "zsh" {
			script = "compdef() { :; }\n" + script
		}
		c := exec.Command(path, "-c", script)
		c.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir}
		out, err := c.CombinedOutput()
		want := map[string]string{"bash": "shop show\n", "zsh": "shop:an app\\: one show\n", "fish": "shop\tan app: one\nshow\n"}[shell]
		if err != nil || string(out) != want {
			t.Errorf("%s: %v %q", shell, err, out)
		}
	}
}

func TestManPage(t *testing.T) {
	term := offline(t)
	if code := term.run(t, "help -man"); code != exitDone || !strings.HasPrefix(term.out.String(), ".TH MESHNODE 1 \"\" \"meshnode v1.2.3\"\n") {
		t.Fatalf("%d\n%s", code, term.out)
	}
	page := term.out.String()
	for _, v := range verbs() {
		if !strings.Contains(page, "\n.SS meshnode "+escapeRoff(v.name)) {
			t.Errorf("%s is not in it", v.name)
		}
	}
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "'") ||
			(strings.HasPrefix(line, ".") &&
				!strings.Contains(" .TH .SH .SS .TP .PP .B .I .br .nf .fi ", " "+strings.Fields(line)[0]+" ")) {
			t.Errorf("man reads a command: %s", line)
		}
	}
	term.expect(t, "help -man start", exitFailed, "", "meshnode: \"start\" is one argument too many\nsee: meshnode help help\n")
}
