package spec

import "strings"

// Tail returns the last MaxTailLines non-empty lines of a worker's output, each truncated to MaxTailBytes.
func Tail(lines []string) []string {
	var out []string
	for _, l := range lines {
		if strings.TrimSpace(l) != "" {
			out = append(out, Clip(l, MaxTailBytes))
		}
	}
	return out[max(0, len(out)-MaxTailLines):]
}

// Clip truncates s to at most limit bytes of valid UTF-8.
func Clip(s string, limit int) string { return strings.ToValidUTF8(s[:min(len(s), limit)], "") }
