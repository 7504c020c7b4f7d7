package project

import "testing"

func TestIgnoredDataIsToldFromOutput(t *testing.T) {
	ignored := make(map[string]bool)
	for _, entry := range []string{"data/", "uploads/", "dist/uploads/", "src/attachments/list.js", "dev.db", "build/", "node_modules/"} {
		ignored[entry] = true
	}
	u := Untracked{project: &Project{}, ignored: ignored, shared: []string{"data/seed"}}
	for name, want := range map[string]bool{
		"data/users.json": true, "uploads/photo.png": true, "uploads/sent.js": true, "dev.db": true, "server.js": false,
		"dist/uploads/uploads.module.js": false, "src/attachments/list.js": false, "build/data/prices.json": false,
		"node_modules/geo/cities.db": false, "data/seed/prices.json": false,
	} {
		if got := u.IsLocal(name); got != want {
			t.Errorf("%s stays on the laptop: %t, want %t", name, got, want)
		}
	}
}
