package layout

import "strings"

// Box is a table in a frame, as PM2's users know it.
type Box struct {
	grid
	colour bool
}

// NewBox returns a box with a head. A ">" before a word of it sets that column to the right.
func NewBox(colour bool, head ...string) *Box { return &Box{newGrid(head...), colour} }

// Fit makes the box fit into a screen of that width; see grid.
func (b *Box) Fit(width int, spare ...string) { b.grid.fitWidth(width, 3, 1, spare...) }

// String draws the box, with a line end behind every line.
func (b *Box) String() string {
	width := b.columnWidths()
	var out strings.Builder
	rule := func(left, cross, right string) {
		parts := make([]string, len(width))
		for i, w := range width {
			parts[i] = strings.Repeat("─", w+2)
		}
		out.WriteString(left + strings.Join(parts, cross) + right + "\n")
	}
	rule("┌", "┬", "┐")
	out.WriteString(b.line(b.header, width, func(string) string { return bold }))
	rule("├", "┼", "┤")
	for _, line := range b.rows {
		out.WriteString(b.line(line, width, colourOf))
	}
	rule("└", "┴", "┘")
	return out.String()
}

func (b *Box) line(cells []string, width []int, colour func(cell string) string) string {
	var out strings.Builder
	for i, cell := range cells {
		pad := strings.Repeat(" ", width[i]-Columns(cell))
		shown := cell
		if code := colour(cell); b.colour && code != "" {
			shown = code + cell + plain
		}
		if b.alignRight[i] {
			shown = pad + shown
		} else {
			shown += pad
		}
		out.WriteString("│ " + shown + " ")
	}
	out.WriteString("│\n")
	return out.String()
}

// Colours of a terminal.
const (
	plain  = "\x1b[0m"
	bold   = "\x1b[1;36m"
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
	red    = "\x1b[31m"
)

// colourOf is the colour of a worker's status, "" for all other cells.
func colourOf(cell string) string {
	switch cell {
	case "ready":
		return green
	case "starting", "draining", "stopping", "backoff":
		return yellow
	case "failed", "stopped":
		return red
	}
	return ""
}
