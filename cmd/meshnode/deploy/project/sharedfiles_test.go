package project

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestTwoAppsShareAPath(t *testing.T) {
	for _, c := range []struct {
		path, sharedBy, want string // sharedBy: the apps that share the path before the deploy
	}{
		{"db.json", "", "refused"},
		{"db.json", "web", "refused"},
		{"db.json", "worker", "refused"},
		{"db.json", "web worker", "warned"},
		{"uploads", "", "accepted"},
		{"db.sqlite", "", "accepted"},
		{".env", "", "accepted"},
	} {
		sharing := func(name string) spec.App {
			app := spec.App{Name: name, Command: []string{"node", "app.js"}}
			app.Bundle.SharedPaths = []string{c.path}
			return app
		}
		got, message := "accepted", ""
		p := Project{Root: folderWith(t, "db.json", "uploads/a.png"), Current: make(map[string]spec.App)}
		p.Logf = func(format string, args ...any) { got, message = "warned", fmt.Sprintf(format, args...) }
		for name := range strings.FieldsSeq(c.sharedBy) {
			p.Current[name] = sharing(name)
		}
		if err := p.CheckSharedFiles([]spec.App{sharing("web"), sharing("worker")}); err != nil {
			got, message = "refused", err.Error()
		}
		if got != c.want || (got != "accepted" && !strings.Contains(message, "web and worker share the file "+c.path)) {
			t.Errorf("%s, shared by %q before: %s (%s), want %s", c.path, c.sharedBy, got, message, c.want)
		}
	}
}
