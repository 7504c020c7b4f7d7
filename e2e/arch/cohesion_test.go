package arch

import (
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

var cohesionRules = []rule{{"responsibilities", checkResponsibilities}}

// A package has two responsibilities when its files fall into two large parts that share few names. Moving a file to a
// package where it does not belong cannot satisfy this rule: the file shares no names there.
const (
	partLines    = 600 // a smaller part is not worth a package
	linesPerName = 60  // parts are separate if they share less than one name for so many lines of the smaller part
)

// part is a group of files in one package.
type part struct {
	files []string
	lines int
	names map[types.Object]bool // the names of the package that the files declare or use, fields and methods included
}

func checkResponsibilities(tree *sourceTree) []string {
	var out []string
	for _, dir := range tree.packages() {
		if inner, rest, found := separatePart(partsOf(tree, dir)); found {
			out = append(out, fmt.Sprintf("%s has two responsibilities: %s (%d lines) share only %d names with the other %d lines; make them a package",
				dir, strings.Join(inner.files, ", "), inner.lines, sharedNames(inner, rest), rest.lines))
		}
	}
	return out
}

// partsOf returns one part for each file of a package, without tests.
func partsOf(tree *sourceTree, dir string) []part {
	var files []*ast.File
	var parts []part
	index := make(map[string]int)
	for _, s := range tree.sources {
		if s.dir == dir && !s.test {
			index[s.path] = len(parts)
			files = append(files, s.file)
			parts = append(parts, part{[]string{path.Base(s.path)}, strings.Count(s.text, "\n"), make(map[types.Object]bool)})
		}
	}
	// Only the package's own names count, so the checker gets no importer and its errors about imports are expected.
	info := &types.Info{Defs: make(map[*ast.Ident]types.Object), Uses: make(map[*ast.Ident]types.Object)}
	pkg, _ := (&types.Config{Error: func(error) {}}).Check(dir, tree.set, files, info)
	for _, idents := range []map[*ast.Ident]types.Object{info.Defs, info.Uses} {
		for ident, name := range idents {
			if name != nil &&
				name.Pkg() == pkg &&
				(name.Parent() == nil || name.Parent() == pkg.Scope()) {
				parts[index[tree.set.File(ident.Pos()).Name()]].names[name] = true
			}
		}
	}
	return parts
}

// separatePart merges the two closest parts again and again, until a merged part is separate from the rest.
func separatePart(parts []part) (inner, rest part, found bool) {
	for len(parts) > 2 {
		i, j := closestParts(parts)
		inner = merged(parts[i], parts[j])
		parts = slices.Delete(slices.Delete(parts, j, j+1), i, i+1)
		rest = merged(parts...)
		if smaller := min(inner.lines, rest.lines); smaller >= partLines && sharedNames(inner, rest)*linesPerName < smaller {
			return inner, rest, true
		}
		parts = append(parts, inner)
	}
	return part{}, part{}, false
}

// closestParts returns the two parts that share the most names for their size, the lower index first.
func closestParts(parts []part) (first, second int) {
	best := -1.0
	for j, b := range parts {
		for i, a := range parts[:j] {
			if closeness := float64(sharedNames(a, b)) / float64(a.lines*b.lines); closeness > best {
				best, first, second = closeness, i, j
			}
		}
	}
	return first, second
}

func merged(parts ...part) part {
	sum := part{names: make(map[types.Object]bool)}
	for _, p := range parts {
		sum.files = append(sum.files, p.files...)
		sum.lines += p.lines
		maps.Copy(sum.names, p.names)
	}
	slices.Sort(sum.files)
	return sum
}

func sharedNames(a, b part) int {
	k := 0
	for name := range a.names {
		if b.names[name] {
			k++
		}
	}
	return k
}

// Two real packages pass the rule. In one folder they must fail it, and the rule must separate them again.
func TestTwoPackagesInOneAreFound(t *testing.T) {
	tree := open(t)
	one, other := partsOf(tree, "balancer/relay"), partsOf(tree, "node/traffic/dataplane/certs")
	inner, _, found := separatePart(slices.Concat(one, other))
	if !found {
		t.Fatal("the relay and the certificates pass as one responsibility")
	}
	if sharedNames(inner, merged(one...)) > 0 && sharedNames(inner, merged(other...)) > 0 {
		t.Errorf("the part has files of both packages: %v", inner.files)
	}
}
