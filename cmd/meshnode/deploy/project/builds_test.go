package project

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"meshnode/store/spec"
)

// newWorkspace returns the top of a workspace whose packages this machine has built.
func newWorkspace(t *testing.T) string {
	t.Helper()
	top := t.TempDir()
	for name, text := range map[string]string{
		"package.json": `{"workspaces": ["apps/*", "packages/*"]}`, "package-lock.json": "{}", ".gitignore": "dist\n",
		"packages/text/package.json": `{"name": "text", "scripts": {"build": "tsc"}}`, "packages/text/dist/index.js": "",
		"apps/api/package.json": `{"name": "api", "dependencies": {"text": "*"}, "scripts": {"build": "tsc"}}`,
		"apps/api/dist/main.js": "", "apps/api/.meshnodeignore": "*.map\n!/public/**\n",
		"apps/bot/package.json": `{"name": "bot", "dependencies": {"text": "*"}, "scripts": {"build": "tsc"}}`,
	} {
		file := filepath.Join(top, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return top
}

func TestAppFileAtTheTopBuildsItsApps(t *testing.T) {
	top := newWorkspace(t)
	p := Project{Root: top, Logf: t.Logf, Apps: []spec.App{{Dir: filepath.Join(top, "apps/api"), Command: []string{"node", "dist/main.js"}},
		{Dir: top, Command: []string{"node", filepath.Join(top, "apps/bot/dist/main.js")}}}}
	if plan := p.PlanServerBuild(""); !slices.Equal(plan.Builds, []string{"packages/text", "apps/api", "apps/bot"}) {
		t.Errorf("it builds %q", plan.Builds)
	}
}

func TestResultsOfSiblingsStayBehind(t *testing.T) {
	top := newWorkspace(t)
	if out, err := exec.CommandContext(t.Context(), "git", "init", top).CombinedOutput(); err != nil {
		t.Skipf("needs git: %v %s", err, out)
	}
	p := Project{Root: filepath.Join(top, "apps/api"), Logf: t.Logf}
	plan := p.PlanServerBuild("make")
	selection, err := p.Select(t.Context(), FileRules{Environ: os.Environ(), ServerBuilds: true})
	left := slices.DeleteFunc(selection.Staying, func(name string) bool { return !strings.HasSuffix(name, "/") })
	if err != nil || !slices.Equal(left, []string{"apps/api/dist/", "packages/text/dist/"}) {
		t.Errorf("these stay behind: %q, %v", left, err)
	}
	if want := []string{"/apps/api/**/*.map", "!/apps/api/public/**"}; !slices.Equal(plan.Ignore, want) {
		t.Errorf("the result is packed with %q, want %q", plan.Ignore, want)
	}
}
