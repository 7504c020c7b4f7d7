// Package screen sanitizes untrusted text from apps, clients and other servers for display in a terminal.
//
// Control characters (including the C1 range from U+0080) and escape sequences can set a terminal's title and clipboard, clear the screen
// or overwrite output. Bidirectional overrides can disguise the contents of a line.
//
// Concurrency: all functions are pure, and none can fail.
//
// Read screen.go.
package screen
