package assets

import "testing"

func TestNeighbourIsTheNearestFileOfWorkers(t *testing.T) {
	m := &manifest{files: []assetFile{{url: "/a/admin/1.js"}, {url: "/a/b.css"}, {url: "/a/c.js"}, {url: "/a/main-1.js"},
		{url: "/r/d.js", isOfRoot: true}}}
	for name, want := range map[string]string{
		"/a/c.js":       "/a/c.js",
		"/a/main-0.js":  "/a/main-1.js",
		"/a/old.js":     "/a/c.js",
		"/a/old.css":    "/a/b.css",
		"/a/admin/0.js": "/a/admin/1.js",
		"/a/gone/0.js":  "/a/c.js",
		"/r/old.css":    "/a/b.css",
	} {
		if got := m.findNeighbour(name); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	if got := new(manifest).findNeighbour("/a.js"); got != "" {
		t.Errorf("a release without files has %s", got)
	}
}

func TestOnlyBuiltFilesAreHashed(t *testing.T) {
	for name, want := range map[string]bool{
		"/_next/static/chunks/main.js":  true,
		"/assets/main-0a1b2c3d.js":      true,
		"/assets/main.js":               false,
		"/uploads/0a1b2c3d4e5f6a7b.jpg": false,
		"/_next/static/main.js.map":     false,
	} {
		if got := new(Manager).IsHashed(name); got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestAppKeepsItsSayWhileItsFilesAreUnknown(t *testing.T) {
	mgr := &Manager{opts: Options{AppVersion: neverModified}}
	mgr.tables.Store("web", &table{unloaded: 1, previous: []*manifest{{files: []assetFile{{url: "/old-0a1b2c3d.js"}}}}})
	neighbours, isAppFile := mgr.ListNeighbours("web", "/old-0a1b2c3d.js")
	if !isAppFile || len(neighbours) == 0 {
		t.Errorf("the app is not asked: %v, %v", neighbours, isAppFile)
	}
}
