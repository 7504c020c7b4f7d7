package arch

import (
	"fmt"
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var wordRules = []rule{{"package docs", checkPackageDocs},
	{"vague names", checkVagueNames}, {"top level", checkTopLevel}, {"design pages", checkDesignPages},
	{"folders", checkFolderCounts},
	{"marks", checkMarks}, {"error texts", checkErrorTexts}}

var fileName = regexp.MustCompile(`\b[A-Za-z0-9_/]+\.(go|md|cjs|js)\b`)

// checkPackageDocs wants a doc.go in every package, with the concurrency rule and the files in reading order, and only files that exist.
func checkPackageDocs(tree *sourceTree) []string {
	var out []string
	for _, dir := range tree.packages() {
		i := slices.IndexFunc(tree.sources, func(s source) bool { return s.path == dir+"/doc.go" })
		if i < 0 {
			out = append(out, dir+": there is no doc.go")
			continue
		}
		s := tree.sources[i]
		doc := s.file.Doc.Text()
		begin := "Package " + s.file.Name.Name + " "
		if s.file.Name.Name == "main" {
			begin = "Command " + path.Base(dir) + " "
		}
		if !strings.HasPrefix(doc, begin) {
			out = append(out, tree.at(s.file, "the package comment does not begin with %q", strings.TrimSpace(begin)))
		}
		if !strings.Contains(doc, "Concurrency: ") && tree.codeFiles(dir) > 1 {
			out = append(out, tree.at(s.file, "the package comment has no line on concurrency"))
		}
		if !strings.Contains(doc, "eading order") && !strings.Contains(doc, "\nRead ") && tree.codeFiles(dir) > 2 {
			out = append(out, tree.at(s.file, "the package comment does not say in which order to read the files"))
		}
		for _, name := range fileName.FindAllString(doc, -1) {
			_, inPackage := tree.files[dir+"/"+name]
			if _, fromTop := tree.files[name]; !inPackage && !fromTop && !slices.Contains([]string{"Node.js", "Next.js"}, name) {
				out = append(out, tree.at(s.file, "the package comment names %s, which does not exist", name))
			}
		}
	}
	for _, s := range tree.sources {
		if s.file.Doc != nil && path.Base(s.path) != "doc.go" {
			out = append(out, tree.at(s.file, "the package comment belongs into doc.go"))
		}
	}
	return out
}

// codeFiles is the number of a package's files that are no tests (count).
func (tree *sourceTree) codeFiles(dir string) int {
	k := 0
	for _, s := range tree.sources {
		if s.dir == dir && !s.test {
			k++
		}
	}
	return k
}

var vagueNames = strings.Fields("util utils common helper helpers misc base lib types shared pkg internal tools stuff general")

// checkVagueNames refuses names that everything fits into.
func checkVagueNames(tree *sourceTree) []string {
	var out []string
	bad := func(name string) bool {
		return slices.Contains(vagueNames, name) || len(name) > 5 && (strings.HasSuffix(name, "util") || strings.HasSuffix(name, "utils"))
	}
	for _, s := range tree.sources {
		stem := strings.TrimSuffix(strings.TrimSuffix(path.Base(s.path), ".go"), "_test")
		for _, part := range append(strings.Split(s.dir, "/"), s.file.Name.Name, stem) {
			if bad(part) {
				out = append(out, fmt.Sprintf("%s: %q says nothing about what is inside", s.path, part))
			}
		}
	}
	return out
}

// top is what may lie at the top level.
var top = strings.Fields("cmd node mesh balancer store deploy docs e2e go.mod go.sum README.md CHANGELOG.md " +
	".ci Makefile .git .gitignore .golangci.yml LICENSE")

func checkTopLevel(tree *sourceTree) []string {
	var out []string
	for name := range tree.files {
		first, _, _ := strings.Cut(name, "/")
		if !slices.Contains(top, first) {
			out = append(out, name+": does not belong to the top level")
		}
		if first == "deploy" && path.Ext(name) == ".go" {
			out = append(out, name+": deploy holds files, no Go")
		}
	}
	slices.Sort(out)
	return out
}

// maxFolders is what a reader takes in at a glance. The data of tests does not count: its shape is that of the apps in it.
const maxFolders = 12

func checkFolderCounts(tree *sourceTree) []string {
	inside := make(map[string]map[string]bool)
	for name := range tree.files {
		for folder := path.Dir(name); folder != "."; folder = path.Dir(folder) {
			parent := path.Dir(folder)
			if inside[parent] == nil {
				inside[parent] = make(map[string]bool)
			}
			inside[parent][folder] = true
		}
	}
	var out []string
	for parent, folders := range inside {
		if len(folders) > maxFolders {
			out = append(out, fmt.Sprintf("%s has %d folders, more than %d: group them", parent, len(folders), maxFolders))
		}
	}
	slices.Sort(out)
	return out
}

func TestThirteenthFolderIsFound(t *testing.T) {
	tree := &sourceTree{files: make(map[string]string)}
	for i := range maxFolders {
		tree.files[fmt.Sprintf("node/%d/inner/a.md", i)] = ""
	}
	if got := checkFolderCounts(tree); len(got) > 0 {
		t.Errorf("twelve folders: %v", got)
	}
	tree.files["node/last/a.md"] = ""
	if got := checkFolderCounts(tree); len(got) != 1 || !strings.HasPrefix(got[0], "node has 13 folders") {
		t.Errorf("thirteen folders: %v", got)
	}
}

// topPackages have a DESIGN.md each.
var topPackages = []string{"mesh", "balancer", "store", "node"}

func checkDesignPages(tree *sourceTree) []string {
	var out []string
	for _, p := range topPackages {
		if _, ok := tree.files[p+"/DESIGN.md"]; !ok {
			out = append(out, p+"/DESIGN.md is missing")
		}
	}
	return out
}

// marks are put together here, so that this file holds none.
var marks = []string{"TO" + "DO", "FIX" + "ME", "XX" + "X", "HA" + "CK"}

var word = regexp.MustCompile(`[A-Z]+`)

func checkMarks(tree *sourceTree) []string {
	var out []string
	for name, text := range tree.files {
		if name == "go.sum" { // hashes spell anything
			continue
		}
		for i, line := range strings.Split(text, "\n") {
			for _, w := range word.FindAllString(line, -1) {
				if slices.Contains(marks, w) {
					out = append(out, fmt.Sprintf("%s:%d: %s: do it, or write it into DESIGN.md", name, i+1, w))
				}
			}
		}
	}
	slices.Sort(out)
	return out
}

// checkErrorTexts wants errors that read well behind the operation that wraps them.
func checkErrorTexts(tree *sourceTree) []string {
	var out []string
	each(tree, code, func(s source, c *ast.CallExpr) {
		pkg, name, ok := named(importsOf(s), c.Fun)
		if !ok || pkg+"."+name != "errors.New" && pkg+"."+name != "fmt.Errorf" || len(c.Args) == 0 {
			return
		}
		text, _ := literal(c.Args[0])
		if strings.HasPrefix(strings.ToLower(text), "failed to ") || strings.HasPrefix(text, "error ") || strings.HasSuffix(text, ".") || strings.HasSuffix(text, "\n") {
			out = append(out, tree.at(c, "errors say the operation in plain words, with no full stop: %q", text))
		}
	})
	return out
}
