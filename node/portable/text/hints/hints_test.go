package hints

import (
	"strings"
	"testing"
)

func TestFindHint(t *testing.T) {
	for line, want := range map[string]string{
		"    Error: connect ECONNREFUSED ::1:6379":                         "-connect 127.0.0.1:6379",
		`error: permission denied to create extension "vector"`:            "-extension vector",
		`error: extension "postgis" is not available`:                      "-extension postgis",
		"Error: The server does not support SSL connections":               "turns TLS on",
		"Error: connect ECONNREFUSED 192.0.2.1:5432":                       "",
		"[Error: IO error: lock db/LOCK: Resource temporarily unavailable": "-total 1",
		"error: sorry, too many clients already":                           "max_connections",
		"[auth][error] UntrustedHost: Host must be trusted.":               "AUTH_TRUST_HOST",
	} {
		got := Find([]string{"starting", line})
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s: %q", line, got)
		}
	}
}
