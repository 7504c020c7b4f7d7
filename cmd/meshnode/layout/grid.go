package layout

import (
	"slices"
	"strings"

	"meshnode/cmd/meshnode/screen"
)

// grid is lines of cells below a head, before they are drawn.
type grid struct {
	head  []string
	right []bool // columns set to the right, as numbers are
	lines [][]string
}

// newGrid returns a grid with a head. A ">" before a word of it sets that column to the right.
func newGrid(head ...string) grid {
	var g grid
	for _, word := range head {
		name, right := strings.CutPrefix(word, ">")
		g.head, g.right = append(g.head, name), append(g.right, right)
	}
	return g
}

// Row adds a line. An empty cell is shown as it is; use "-" for a value that is not there. What cannot be seen would push the columns
// about.
func (g *grid) Row(cells ...string) {
	for i, cell := range cells {
		cells[i] = screen.Line(cell)
	}
	g.lines = append(g.lines, cells)
}

// Rows returns the lines below the head.
func (g *grid) Rows() [][]string { return g.lines }

// widths are how many columns of a terminal each column of the grid takes.
func (g *grid) widths() []int {
	var out []int
	for _, line := range append([][]string{g.head}, g.lines...) {
		for i, cell := range line {
			if i == len(out) {
				out = append(out, 0)
			}
			out[i] = max(out[i], Columns(cell))
		}
	}
	return out
}

// Texts that do not fit are cut to no less than nameWidth while there is a column that can be left out, and to no less than leastWidth after that
// (columns of a terminal).
const (
	nameWidth  = 16
	leastWidth = 8
)

// fit makes the grid fit into a screen: first the columns named by spare are left out, one after the other, then long texts are shortened. What
// is drawn around the cells takes beside columns for each, and edge once. A width of 0 is no screen, and all is shown.
func (g *grid) fit(width, beside, edge int, spare ...string) {
	if width <= 0 {
		return
	}
	taken := func(limit int) int {
		sum := edge
		for i, w := range g.widths() {
			if !g.right[i] {
				w = min(w, max(limit, Columns(g.head[i])))
			}
			sum += w + beside
		}
		return sum
	}
	for _, name := range spare {
		if taken(nameWidth) <= width {
			break
		}
		g.leaveOut(name)
	}
	g.shorten(taken(1<<20) - width)
}

func (g *grid) leaveOut(name string) {
	i := slices.Index(g.head, name)
	if i < 0 {
		return
	}
	g.head, g.right = slices.Delete(g.head, i, i+1), slices.Delete(g.right, i, i+1)
	for k, line := range g.lines {
		g.lines[k] = slices.Delete(line, i, i+1)
	}
}

// shorten takes excess columns of a terminal from the widest texts. Numbers stay whole.
func (g *grid) shorten(excess int) {
	widths := g.widths()
	for ; excess > 0; excess-- {
		widest := -1
		for i, w := range widths {
			if !g.right[i] && w > max(leastWidth, Columns(g.head[i])) && (widest < 0 || w > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	for _, line := range g.lines {
		for i, cell := range line {
			line[i] = Shorten(cell, widths[i])
		}
	}
}

// Shorten takes the middle out of a text that is wider than a number of columns: names often differ at their end.
func Shorten(text string, width int) string {
	if Columns(text) <= width {
		return text
	}
	letters := []rune(text)
	head, tail := 0, len(letters)
	with := func(head, tail int) string { return string(letters[:head]) + "…" + string(letters[tail:]) }
	for {
		switch {
		case head <= len(letters)-tail && Columns(with(head+1, tail)) <= width:
			head++
		case Columns(with(head, tail-1)) <= width:
			tail--
		default:
			return with(head, tail)
		}
	}
}

// Wrap breaks a text at its blanks into lines of at most width columns; 0 = one line. A longer word stays whole: it may be one to be
// copied.
func Wrap(text string, width int) []string {
	if width <= 0 || Columns(text) <= width {
		return []string{text}
	}
	var out []string
	line := ""
	for _, word := range strings.Split(text, " ") {
		switch {
		case line == "":
			line = word
		case Columns(line)+1+Columns(word) <= width:
			line += " " + word
		default:
			out, line = append(out, line), word
		}
	}
	return append(out, line)
}

// WrapAfter wraps a text that follows a prefix, and indents its further lines as far.
func WrapAfter(prefix, text string, width int) string {
	indent := Columns(prefix)
	return prefix + strings.Join(Wrap(text, width-indent), "\n"+strings.Repeat(" ", indent)) + "\n"
}
