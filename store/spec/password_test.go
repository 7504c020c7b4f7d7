package spec

import (
	"errors"
	"testing"
)

// Incomplete credentials, or a switch value that might mean yes, never leave the files unprotected.
func TestPassword(t *testing.T) {
	for _, c := range []struct {
		enabled, user, password string
		want                    string
		half                    bool
	}{
		{"", "", "", "", false},
		{"false", "u", "p", "", false},
		{"true", "u", "p", "u p", false},
		{"1", "u", "p", "u p", false},
		{"", "u", "p", "u p", false},
		{"true", "", "", "", true},
		{"true", "u", "", "", true},
		{"", "", "p", "", true},
	} {
		a := App{Command: []string{Self, "serve", "-here"}, Env: map[string]string{BasicAuth: c.enabled, BasicAuthUser: c.user},
			Process: Process{SecretEnv: map[string]string{BasicAuthPassword: c.password}}}
		user, password, err := ReadBasicAuth(a.Variable)
		got := ""
		if user != "" {
			got = user + " " + password
		}
		if got != c.want ||
			errors.Is(err, ErrIncompleteAuth) != c.half ||
			a.NeedsPassword() != (c.want != "" || c.half) {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
		if a.Command = []string{"node", "serve"}; a.NeedsPassword() {
			t.Error("an app of its own asks by itself")
		}
	}
}
