package arch

import (
	"fmt"
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// Scripts go by the code of a finding, so the manual lists each one with its severity.
func TestManualListsEachFinding(t *testing.T) {
	tree := open(t)
	manual, err := os.ReadFile(filepath.Join(root, "docs/reference-monitoring.md"))
	if err != nil {
		t.Fatal(err)
	}
	each(tree, code, func(f source, c *ast.CompositeLit) {
		if fmt.Sprint(c.Type) != "Kind" || f.dir != "node/portable/api/findings" {
			return
		}
		if word, ok := literal(c.Elts[0]); ok && !regexp.MustCompile(fmt.Sprintf("`%s` [|].*`%s`", c.Elts[1], word)).Match(manual) {
			t.Error(tree.at(c, "the manual lacks the code %s with this severity", word))
		}
	})
}
