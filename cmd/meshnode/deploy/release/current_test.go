package release

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/store/spec"
)

// builtProject is a folder of CI, whose build writes dist/main.js.
type builtProject struct {
	*draft
	t      *testing.T
	hasGit bool
}

func listInputs() []string {
	return []string{"src/main.ts", "src/deep/data.json", "app/.server/db.js", "docs/.vitepress/config.mts", "public/.well-known/a",
		"package-lock.json", "tsconfig.json", ".babelrc", ".env.production", "README.md", "locales/de.yaml", "src/ä b.css", "src/dist/a.ts"}
}

func newBuiltProject(t *testing.T, hasGit bool) builtProject {
	d, _ := newTestDraft(t)
	d.Environ = []string{"PATH=" + os.Getenv("PATH"), "XDG_CACHE_HOME=" + t.TempDir(), "VITE_API=a", "CI=true"}
	d.folder.Apps = []spec.App{{Name: "web", Dir: d.Dir, Command: []string{"node", d.Dir + "/dist/main.js"}}}
	p := builtProject{d, t, hasGit}
	p.write("package.json", `{"scripts": {"build": "tsc"}}`)
	p.write(".gitignore", "/dist\n.env.*\n")
	for _, name := range listInputs() {
		p.write(name, "VITE_A=1")
	}
	if hasGit {
		p.run("git init -q; git add -A; git -c user.name=a -c user.email=a@b.test commit -qm first")
	}
	p.build()
	return p
}

func (p builtProject) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p builtProject) run(script string) {
	p.must(exec.CommandContext(p.t.Context(), "sh", "-ec", `cd "$0"; `+script, p.Dir).Run())
}

func (p builtProject) write(name, text string) {
	p.must(errors.Join(os.MkdirAll(filepath.Dir(p.absPath(name)), 0o755), os.WriteFile(p.absPath(name), []byte(text), 0o644)))
}

// awaitLaterFileTime returns when a new file would be newer than all existing ones.
func (p builtProject) awaitLaterFileTime() {
	readClock := func() time.Time {
		p.write(p.cacheFolder()+"/clock", "x")
		info, err := os.Stat(p.cacheFolder() + "/clock")
		p.must(err)
		return info.ModTime()
	}
	for first := readClock(); !readClock().After(first); {
		runtime.Gosched()
	}
}

func (p builtProject) build() {
	p.awaitLaterFileTime()
	p.folder.Apps[0].Env = map[string]string{"VITE_API": "a"}
	p.write("dist/main.js", "built")
	p.awaitLaterFileTime()
}

func (p builtProject) decide() (BuildChoice, Facts) {
	facts, err := p.inspect(p.t.Context())
	p.must(err)
	choice, err := DecideBuild(facts)
	p.must(err)
	return choice, facts
}

// nameSibling returns the name of a further input. Beside .env files that is no script, because an ignored script is output.
func nameSibling(name string) string {
	if strings.HasPrefix(filepath.Base(name), ".env") {
		return name + ".local"
	}
	return name + ".js"
}

func (p builtProject) changeInput(name, how string) {
	path, past := p.absPath(name), time.Now().Add(-time.Hour)
	switch how {
	case "edit":
		p.write(name, "VITE_A=2")
	case "restore":
		p.write(name, "VITE_A=0")
		p.must(os.Chtimes(path, past, past))
	case "remove":
		p.must(os.Remove(path))
	case "rename":
		p.must(os.Rename(path, nameSibling(path)))
	case "add":
		p.write(nameSibling(name), "VITE_A=1")
	case "variable":
		p.folder.Apps[0].Env["VITE_API"] = "b"
	}
}

func TestChangedInputIsNeverCurrent(t *testing.T) {
	changes := 1000
	if testing.Short() {
		changes = 50
	}
	random, projects := rand.New(rand.NewPCG(1, 2)), []builtProject{newBuiltProject(t, true), newBuiltProject(t, false)}
	ways := []string{"edit", "restore", "remove", "rename", "add", "variable"}
	for range changes {
		p, isRecorded := projects[random.IntN(2)], random.IntN(2) == 0
		name, how := listInputs()[random.IntN(len(listInputs()))], ways[random.IntN(len(ways))]
		before, facts := p.decide()
		if isRecorded {
			p.describeBuild(facts).Record.Adopt(facts.Output)
		}
		p.changeInput(name, how)
		after, _ := p.decide()
		if before.Place != "" || after.Place == "" {
			t.Fatalf("%s %s (git: %t, recorded: %t): before it %+v, after it %+v", how, name, p.hasGit, isRecorded, before, after)
		}
		p.must(os.RemoveAll(p.absPath(nameSibling(name))))
		p.write(name, "VITE_A=1")
		p.build()
	}
}

func TestWhatFollowsABuild(t *testing.T) {
	for script, isCurrent := range map[string]bool{
		"touch package-lock.json": true, // as npm prune does
		"echo KEY=1 >.env; touch id_ed25519 sbom.json ci.pem; mkdir coverage": true,
		"echo 2 >src/main.ts; mkdir dist/src; touch dist/src/main.js":         false,
		"echo ' ' >>package.json": false,
	} {
		p := newBuiltProject(t, true)
		p.run(script)
		choice, _ := p.decide()
		if (choice.Place == "") != isCurrent {
			t.Errorf("%s: %+v", script, choice)
		}
	}
}

func TestLaptopsOwnOutputIsNotTrusted(t *testing.T) {
	for hasGit, want := range map[bool]string{true: BuildOnServer, false: ""} {
		p := newBuiltProject(t, hasGit)
		p.Environ = append(p.Environ, "CI=")
		if choice, _ := p.decide(); choice.Place != want {
			t.Errorf("with git: %t: %+v", hasGit, choice)
		}
	}
}

func TestOtherVariablesOutlastATouchedOutputFolder(t *testing.T) {
	p := newBuiltProject(t, true)
	_, facts := p.decide()
	p.describeBuild(facts).Record.End(facts.Output.Inputs, []string{"VITE_API=staging"}, true)
	p.awaitLaterFileTime()
	p.write("dist/.DS_Store", "")
	choice, _ := p.decide()
	if choice.Reason != "the last build had other variables" {
		t.Errorf("got %+v", choice)
	}
}

func TestBuildTrueSendsAStaleFolder(t *testing.T) {
	choice, err := DecideBuild(Facts{BuildHistory: BuildHistory{BuildOn: BuildAuto}, Command: "true", IsStatic: true, HasLockFile: true,
		UsesPackages: true, HasBuildScript: true, Output: project.Output{Stale: "old"}})
	if err != nil || choice.Place != BuildHere {
		t.Errorf("got %+v, %v", choice, err)
	}
}
