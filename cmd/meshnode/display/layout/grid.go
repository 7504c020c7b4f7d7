package layout

import (
	"math"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/display/screen"
)

type grid struct {
	header     []string
	alignRight []bool // per column; used for numbers
	rows       [][]string
}

// newGrid returns a grid with the given column titles. A ">" prefix right-aligns the column.
func newGrid(titles ...string) grid {
	var g grid
	for _, title := range titles {
		name, right := strings.CutPrefix(title, ">")
		g.header, g.alignRight = append(g.header, name), append(g.alignRight, right)
	}
	return g
}

// Row appends a row, replacing unprintable characters, which would break alignment. Empty cells stay empty; use "-" for no value.
func (g *grid) Row(cells ...string) {
	for i, cell := range cells {
		cells[i] = screen.Line(cell)
	}
	g.rows = append(g.rows, cells)
}

// Rows returns the rows, without the header.
func (g *grid) Rows() [][]string { return g.rows }

func (g *grid) columnWidths() []int { return g.measureColumns(math.MaxInt) }

// measureColumns ignores the cells that are wider than limit.
func (g *grid) measureColumns(limit int) []int {
	var out []int
	for _, line := range append([][]string{g.header}, g.rows...) {
		for i, cell := range line {
			if i == len(out) {
				out = append(out, 0)
			}
			if Columns(cell) <= limit {
				out[i] = max(out[i], Columns(cell))
			}
		}
	}
	return out
}

const (
	// Optional columns are dropped before any cell is truncated below this width.
	preferredMinWidth = 16
	minCellWidth      = 8
)

// fitWidth shrinks the grid to width (0 means unlimited) by dropping the optional columns in order, then truncating long cells. padding is
// the extra width drawn per cell, and border the extra width per row.
func (g *grid) fitWidth(width, padding, border int, optional ...string) {
	if width <= 0 {
		return
	}
	totalWidth := func(maxCellWidth int) int {
		sum := border
		for i, w := range g.columnWidths() {
			if !g.alignRight[i] {
				w = min(w, max(maxCellWidth, Columns(g.header[i])))
			}
			sum += w + padding
		}
		return sum
	}
	for _, name := range optional {
		if totalWidth(preferredMinWidth) <= width {
			break
		}
		g.dropColumn(name)
	}
	g.truncateCells(totalWidth(1<<20) - width)
}

func (g *grid) dropColumn(name string) {
	i := slices.Index(g.header, name)
	if i < 0 {
		return
	}
	g.header, g.alignRight = slices.Delete(g.header, i, i+1), slices.Delete(g.alignRight, i, i+1)
	for k, line := range g.rows {
		g.rows[k] = slices.Delete(line, i, i+1)
	}
}

// truncateCells narrows the grid by excess terminal columns, taken from the widest cells. Numbers are never truncated.
func (g *grid) truncateCells(excess int) {
	widths := g.columnWidths()
	for ; excess > 0; excess-- {
		widest := -1
		for i, w := range widths {
			if !g.alignRight[i] &&
				w > max(minCellWidth, Columns(g.header[i])) &&
				(widest < 0 || w > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	for _, line := range g.rows {
		for i, cell := range line {
			line[i] = Shorten(cell, widths[i])
		}
	}
}

// Shorten fits text into width columns by replacing its middle with an ellipsis, since names often differ only at the end.
func Shorten(text string, width int) string {
	if Columns(text) <= width {
		return text
	}
	runes := []rune(text)
	head, tail := 0, len(runes)
	elide := func(head, tail int) string { return string(runes[:head]) + "…" + string(runes[tail:]) }
	for {
		switch {
		case head <= len(runes)-tail && Columns(elide(head+1, tail)) <= width:
			head++
		case Columns(elide(head, tail-1)) <= width:
			tail--
		default:
			return elide(head, tail)
		}
	}
}

// Wrap breaks text at spaces into lines of at most width columns (0 means no limit). Longer words stay intact so they can be copied.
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

// WrapAfter returns prefix followed by the wrapped text, with continuation lines indented by the width of prefix.
func WrapAfter(prefix, text string, width int) string {
	indent := Columns(prefix)
	return prefix + strings.Join(Wrap(text, width-indent), "\n"+strings.Repeat(" ", indent)) + "\n"
}
