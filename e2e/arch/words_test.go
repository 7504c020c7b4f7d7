package arch

import (
	"fmt"
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
)

var wordRules = []rule{{"package docs", checkPackageDocs},
	{"drawer names", checkDrawers}, {"top level", checkTopLevel}, {"design pages", checkDesignPages},
	{"marks", checkMarks}, {"error texts", checkErrorTexts}}

var fileName = regexp.MustCompile(`\b[A-Za-z0-9_/]+\.(go|md|cjs|js)\b`)

// checkPackageDocs wants a doc.go in every room, with the concurrency rule and the files in reading order, and only files that exist.
func checkPackageDocs(h *house) []string {
	var out []string
	for _, room := range h.rooms() {
		i := slices.IndexFunc(h.sources, func(s source) bool { return s.path == room+"/doc.go" })
		if i < 0 {
			out = append(out, room+": there is no doc.go")
			continue
		}
		s := h.sources[i]
		doc := s.file.Doc.Text()
		begin := "Package " + s.file.Name.Name + " "
		if s.file.Name.Name == "main" {
			begin = "Command " + path.Base(room) + " "
		}
		if !strings.HasPrefix(doc, begin) {
			out = append(out, h.at(s.file, "the package comment does not begin with %q", strings.TrimSpace(begin)))
		}
		if !strings.Contains(doc, "Concurrency: ") && h.codeFiles(room) > 1 {
			out = append(out, h.at(s.file, "the package comment has no line on concurrency"))
		}
		if !strings.Contains(doc, "eading order") && !strings.Contains(doc, "\nRead ") && h.codeFiles(room) > 2 {
			out = append(out, h.at(s.file, "the package comment does not say in which order to read the files"))
		}
		for _, name := range fileName.FindAllString(doc, -1) {
			_, inRoom := h.files[room+"/"+name]
			if _, fromTop := h.files[name]; !inRoom && !fromTop && !slices.Contains([]string{"Node.js", "Next.js"}, name) {
				out = append(out, h.at(s.file, "the package comment names %s, which does not exist", name))
			}
		}
	}
	for _, s := range h.sources {
		if s.file.Doc != nil && path.Base(s.path) != "doc.go" {
			out = append(out, h.at(s.file, "the package comment belongs into doc.go"))
		}
	}
	return out
}

// codeFiles is the number of a room's files that are no tests (count).
func (h *house) codeFiles(room string) int {
	k := 0
	for _, s := range h.sources {
		if s.room == room && !s.test {
			k++
		}
	}
	return k
}

var drawers = strings.Fields("util utils common helper helpers misc base lib types shared pkg internal tools stuff general")

// checkDrawers refuses names that everything fits into.
func checkDrawers(h *house) []string {
	var out []string
	bad := func(name string) bool {
		return slices.Contains(drawers, name) || len(name) > 5 && (strings.HasSuffix(name, "util") || strings.HasSuffix(name, "utils"))
	}
	for _, s := range h.sources {
		stem := strings.TrimSuffix(strings.TrimSuffix(path.Base(s.path), ".go"), "_test")
		for _, part := range append(strings.Split(s.room, "/"), s.file.Name.Name, stem) {
			if bad(part) {
				out = append(out, fmt.Sprintf("%s: %q says nothing about what is inside", s.path, part))
			}
		}
	}
	return out
}

// top is what may lie at the top of the house.
var top = strings.Fields("cmd node mesh balancer store deploy docs e2e go.mod go.sum README.md .ci Makefile .git .gitignore .golangci.yml LICENSE")

func checkTopLevel(h *house) []string {
	var out []string
	for name := range h.files {
		first, _, _ := strings.Cut(name, "/")
		if !slices.Contains(top, first) {
			out = append(out, name+": does not belong to the top of the house")
		}
		if first == "deploy" && path.Ext(name) == ".go" {
			out = append(out, name+": deploy holds files, no Go")
		}
	}
	slices.Sort(out)
	return out
}

// pillars have a DESIGN.md each.
var pillars = []string{"mesh", "balancer", "store", "node"}

func checkDesignPages(h *house) []string {
	var out []string
	for _, p := range pillars {
		if _, ok := h.files[p+"/DESIGN.md"]; !ok {
			out = append(out, p+"/DESIGN.md is missing")
		}
	}
	return out
}

// marks are put together here, so that this file holds none.
var marks = []string{"TO" + "DO", "FIX" + "ME", "XX" + "X", "HA" + "CK"}

var word = regexp.MustCompile(`[A-Z]+`)

func checkMarks(h *house) []string {
	var out []string
	for name, text := range h.files {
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
func checkErrorTexts(h *house) []string {
	var out []string
	each(h, code, func(s source, c *ast.CallExpr) {
		pkg, name, ok := named(importsOf(s), c.Fun)
		if !ok || pkg+"."+name != "errors.New" && pkg+"."+name != "fmt.Errorf" || len(c.Args) == 0 {
			return
		}
		text, _ := literal(c.Args[0])
		if strings.HasPrefix(strings.ToLower(text), "failed to ") || strings.HasPrefix(text, "error ") || strings.HasSuffix(text, ".") || strings.HasSuffix(text, "\n") {
			out = append(out, h.at(c, "errors say the operation in plain words, with no full stop: %q", text))
		}
	})
	return out
}
