package layout

import "strings"

// Table is lines of columns, two spaces apart.
type Table struct{ grid }

// NewTable returns a table with a head. A ">" before a word of it sets that column to the right.
func NewTable(head ...string) *Table { return &Table{newGrid(head...)} }

// Fit makes the table fit into a screen of that width; see grid.
func (t *Table) Fit(width int, spare ...string) *Table {
	t.grid.fitWidth(width, len(between), -len(between), spare...)
	return t
}

// Wrapped breaks the last of two columns into lines, so that the table fits into a screen of that width; 0 = it stays.
func (t *Table) Wrapped(width int) *Table {
	if len(t.rows) == 0 || width <= 0 {
		return t
	}
	room := max(width-t.columnWidths()[0]-len(between), width/3)
	var lines [][]string
	for _, line := range t.rows {
		for _, part := range Wrap(line[1], room) {
			lines = append(lines, []string{line[0], part})
			line[0] = ""
		}
	}
	t.rows = lines
	return t
}

const between = "  "

// maxPaddedCell is the widest cell that other rows make room for. A wider one pushes only the rest of its own row aside.
const maxPaddedCell = 60

// String returns the table with a line end behind every line, or "" without a line.
func (t *Table) String() string {
	if len(t.rows) == 0 {
		return ""
	}
	var b strings.Builder
	width := t.measureColumns(maxPaddedCell)
	if t.header != nil {
		b.WriteString(t.layout(t.header, width))
	}
	for _, line := range t.rows {
		b.WriteString(t.layout(line, width))
	}
	return b.String()
}

func (t *Table) layout(line []string, width []int) string {
	var b strings.Builder
	for i, cell := range line {
		pad := strings.Repeat(" ", max(width[i]-Columns(cell), 0))
		if i > 0 {
			b.WriteString(between)
		}
		if i < len(t.alignRight) && t.alignRight[i] {
			b.WriteString(pad + cell)
		} else {
			b.WriteString(cell + pad)
		}
	}
	return strings.TrimRight(b.String(), " ") + "\n"
}
