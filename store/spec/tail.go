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

// Clip truncates s to at most limit bytes of valid UTF-8. An ellipsis shows that the text goes on.
func Clip(s string, limit int) string {
	const ellipsis = "..."
	if len(s) <= limit {
		return strings.ToValidUTF8(s, "")
	}
	kept := max(limit-len(ellipsis), 0)
	return strings.ToValidUTF8(s[:kept], "") + ellipsis[:limit-kept]
}
