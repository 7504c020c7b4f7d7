package appfile

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// Every option whose value becomes a path is marked as such, so that other tests can try what the app's user might put at that path.
func TestOptionsWithPathsSaySo(t *testing.T) {
	dir := place(t)
	for _, o := range Options() {
		key, _, _ := strings.Cut(o.Keys, " ")
		if strings.Contains(key, ".") || key == "name" {
			continue
		}
		for _, word := range []string{"sub", "sub/worker.js"} {
			text := fmt.Sprintf(`{"apps": [{"script": "server.js", "name": "a", "hosts": "a.test", %q: %q}]}`, key, word)
			if key == "script" {
				text = fmt.Sprintf(`{"apps": [{"script": %q}]}`, word)
			}
			apps, _, err := load(t, dir, "e.json", text)
			if err != nil || len(apps) == 0 {
				continue
			}
			got, err := json.Marshal(apps[0])
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(got), filepath.Join(dir, "sub")) && !o.Path {
				t.Errorf("%s: %s", key, got)
			}
		}
	}
}
