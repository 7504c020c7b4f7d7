package arch

import (
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"meshnode/e2e/support/promises"
)

const (
	allowedSkips = ".ci/allowed-skips"

	preloadFolder = "node/workers/supervisor/nodeipc/preload"
	preloadDesign = "node/workers/supervisor/DESIGN.md"
)

var (
	promiseRules = []rule{{"promises", checkPromises}, {"private names", checkPrivateNames}}

	privateName = regexp.MustCompile(`(?:\.|\{ )(_[a-z]\w*)`)
)

// checkPromises demands that each promise names a test which CI runs, and that every named test exists.
func checkPromises(tree *sourceTree) []string {
	folders := listTestFolders(tree)
	var out []string
	all := promises.Parse(tree.files[promises.Page])
	for _, promise := range all {
		for _, problem := range checkPromiseTests(tree, folders, promise) {
			out = append(out, fmt.Sprintf("%s:%d: %s", promises.Page, promise.Line, problem))
		}
	}
	if len(all) == 0 {
		out = append(out, promises.Page+": it has no table of promises")
	}
	return out
}

func checkPromiseTests(tree *sourceTree, folders map[string][]string, promise promises.Promise) (problems []string) {
	if len(promise.EachChange) == 0 {
		problems = append(problems, "the promise has no test in CI")
	}
	for _, name := range slices.Concat(promise.EachChange, promise.TestAll, promise.FullSize) {
		switch found := folders[name]; {
		case len(found) != 1:
			problems = append(problems, fmt.Sprintf("%s must name one test, and is in %d folders", name, len(found)))
		case !slices.Contains(promise.FullSize, name) && !runsAtUsualSize(tree, found[0], name):
			problems = append(problems, fmt.Sprintf("%s does not run in CI; name it after %q", name, promises.FullSizeMark))
		}
	}
	return problems
}

func listTestFolders(tree *sourceTree) map[string][]string {
	folders := make(map[string][]string)
	each(tree, func(s source) bool { return s.test }, func(s source, f *ast.FuncDecl) {
		if f.Recv == nil && strings.HasPrefix(f.Name.Name, "Test") {
			folders[f.Name.Name] = append(folders[f.Name.Name], s.dir)
		}
	})
	return folders
}

// runsAtUsualSize relies on make test-all, which fails if a test is skipped that its list does not allow.
func runsAtUsualSize(tree *sourceTree, folder, name string) bool {
	for line := range strings.Lines(tree.files[allowedSkips]) {
		fields := strings.Fields(line)
		if len(fields) > 1 && fields[0] == folder && strings.TrimSuffix(fields[1], "/*") == name {
			return false
		}
	}
	return !strings.HasPrefix(folder, "e2e/long/")
}

// checkPrivateNames demands that the design lists each private name of Node.js that the preload uses.
func checkPrivateNames(tree *sourceTree) []string {
	var out []string
	for _, file := range slices.Sorted(maps.Keys(tree.files)) {
		if !strings.HasPrefix(file, preloadFolder) || !strings.HasSuffix(file, ".cjs") {
			continue
		}
		for _, match := range privateName.FindAllStringSubmatch(tree.files[file], -1) {
			if !strings.Contains(tree.files[preloadDesign], "`"+match[1]+"`") {
				out = append(out, fmt.Sprintf("%s: %s does not list the private name %s", file, preloadDesign, match[1]))
			}
		}
	}
	return slices.Compact(out)
}

func TestPromiseWithoutItsTestIsFound(t *testing.T) {
	for tests, want := range map[string]string{
		"`TestShort`; full size: `TestLong`": "",
		"`TestShort`, `TestGone`":            "TestGone must name one test",
		"`TestShort`; full size: `TestGone`": "TestGone must name one test",
		"full size: `TestLong`":              "no test in CI",
		"test-all: `TestShort`":              "no test in CI",
		"`TestShort`; test-all: `TestLong`":  "TestLong does not run in CI",
		"":                                   "no test in CI",
		"`TestLong`":                         "TestLong does not run in CI",
		"`TestSkipped`":                      "TestSkipped does not run in CI",
	} {
		tree := &sourceTree{set: token.NewFileSet(), files: make(map[string]string)}
		for name, text := range map[string]string{
			promises.Page:          "| promise | limits | tests |\n| --- | --- | --- |\n| It works. | | " + tests + " |\n",
			allowedSkips:           "e2e/a TestSkipped/* needs an hour\n",
			"e2e/a/a_test.go":      "package a\nfunc TestShort() {}\nfunc TestSkipped() {}\n",
			"e2e/long/a/a_test.go": "package a\nfunc TestLong() {}\n",
		} {
			err := tree.add(name, text)
			if err != nil {
				t.Fatal(err)
			}
		}
		found := strings.Join(checkPromises(tree), "\n")
		if !strings.Contains(found, want) || (want == "" && found != "") {
			t.Errorf("%s: found %q, want %q", tests, found, want)
		}
	}
}
