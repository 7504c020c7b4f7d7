// Package layout formats text for a terminal: tables, wrapped lines, sizes and times. It prints nothing itself.
//
// Concurrency: a table is not safe for concurrent use; the functions are pure.
//
// Read grid.go (fitting cells to a width), table.go and box.go (two ways to draw a grid), columns.go, then human.go.
package layout
