package appfile

import (
	"strings"
	"testing"
)

// These arguments are meant for the npm package serve. Ignoring them publishes the whole folder instead of only build.
func TestServeWarnsOfItsArguments(t *testing.T) {
	_, warnings, err := load(t, t.TempDir(), "ecosystem.json", `{"apps": [{"script": "serve", "args": "-s build -l 3000"}]}`)
	if err != nil || len(warnings) != 1 || !strings.Contains(string(warnings[0]), "ignores args") {
		t.Errorf("warnings %q, error %v", warnings, err)
	}
}
