package spec

import (
	"strings"
	"testing"
)

func TestNames(t *testing.T) {
	for _, name := range []string{"web", "API Server", "@acme/mail", "queue:mail", "a/b/c", "магазин", "店舗 1", "नमस्ते", "می‌خواهم", "🚀 app", "👩‍💻", "a&b=c?d#e%20", "<b>x</b>",
		`it's "x"`, "/api/", strings.Repeat("ж", MaxNameLength), "0", "All apps"} {
		if err := ValidateName(name); err != nil {
			t.Error(err)
		}
	}
	for name, want := range map[string]string{
		"": "missing", "all": "stands for every app", "ALL": "stands for every app", "a\nb": "cannot be seen", "a\x1b[31m": "cannot be seen", "a\x00": "cannot be seen",
		"a\u202eb": "cannot be seen", "a\xff": "cannot be seen", " a": "blank", "a ": "blank", "a\u00a0b": "cannot be seen", "-x": "dash", "..": "folder", ".": "folder",
		strings.Repeat("a", MaxNameLength+1): "longer than 100",
	} {
		if err := ValidateName(name); err == nil || !strings.Contains(err.Error(), want) || strings.ContainsAny(err.Error(), "\n\x1b\u202e") {
			t.Errorf("%q: %v, want %s", name, err, want)
		}
	}
}
