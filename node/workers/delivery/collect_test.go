package delivery

import (
	"os"
	"path/filepath"
	"testing"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// unpackShop downloads a release of the app shop, and returns its worker.
func unpackShop(t *testing.T, d *Delivery, shared ...string) (spec.App, supervisor.Spec) {
	t.Helper()
	name := packFiles(t, d, map[string]string{"server.js": t.TempDir()})
	app := deployedApp(spec.Bundle{Name: name.String(), Project: "shop", SharedPaths: shared})
	err := (&download{delivery: d, app: app, dir: d.Data.ReleaseDir(app)}).fetchAndUnpack(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return app, supervisor.Spec{App: app.Name, Account: supervisor.Account{Files: d.Data.Files(app)}}
}

// runWorker stands for a worker that writes these files, and exits.
func runWorker(t *testing.T, d *Delivery, worker supervisor.Spec, names ...string) {
	t.Helper()
	err := d.Data.BeforeStart(worker)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		write(t, filepath.Join(worker.Account.Files.Folder, name), "data")
	}
	d.Data.AfterExit(worker)
}

func expectText(t *testing.T, want string, paths ...string) {
	t.Helper()
	for _, path := range paths {
		got, err := os.ReadFile(path)
		if err != nil || string(got) != want {
			t.Errorf("%s has %q, want %q; %v", path, got, want, err)
		}
	}
}

// All files that an app wrote into its release folder are preserved after the app is deleted.
func TestAllWrittenFilesAreLeft(t *testing.T) {
	d := openDelivery(t)
	addStore(t, d)
	app, worker := unpackShop(t, d, "db.json")
	left, shared := d.Data.ParallelPath(d.Data.ReleaseDir(app), "left"), d.Data.SharedDir(app)
	write(t, left+"/.cache/a.jpg", "of an earlier use of the folder")
	runWorker(t, d, worker, ".cache/a.jpg", "logs/3.log", "db.json", "uploads/geocache.jpg")
	d.collector.collectGarbage(&spec.Cluster{ID: "c"})
	expectText(t, "data", left+"-2/.cache/a.jpg", shared+"/logs/3.log", shared+"/db.json", shared+"/uploads/geocache.jpg")
	expectText(t, "of an earlier use of the folder", left+"/.cache/a.jpg")
	if pathExists(left+"/server.js") || pathExists(d.Data.ReleaseDir(app)) {
		t.Error("a deployed file is kept")
	}
}

func TestFolderStaysUntilItsFilesAreTaken(t *testing.T) {
	d := openDelivery(t)
	addStore(t, d)
	_, old := unpackShop(t, d) // the server then misses more deploys than the history has
	runWorker(t, d, old, "uploads/1.jpg")
	next, worker := unpackShop(t, d, "uploads")
	d.collector.collectGarbage(&spec.Cluster{ID: "c", Apps: spec.NewApps(map[string]spec.App{"shop": next})})
	runWorker(t, d, worker)
	expectText(t, "data", d.Data.ReleaseDir(next)+"/uploads/1.jpg")
}
