package appdata

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/portable/bundle"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

func openStore(t *testing.T) *Store {
	t.Helper()
	codec, err := bundle.NewCodec(1)
	if err != nil {
		t.Fatal(err)
	}
	chunks, err := bundle.OpenChunkStore(t.TempDir(), codec)
	if err != nil {
		t.Fatal(err)
	}
	d := NewStore(Options{Folder: t.TempDir(), Node: "a", Chunks: chunks, Logger: hclog.NewNullLogger(),
		AssignedCount: func(spec.App) int { return 1 }, Config: func() *spec.Cluster { return &spec.Cluster{} }})
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func write(t *testing.T, path, text string) {
	t.Helper()
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
	if err != nil {
		t.Fatal(err)
	}
}

func deployedApp(b spec.Bundle) spec.App { return spec.App{Name: "shop", Care: spec.Care{Bundle: b}} }

// packFiles adds a bundle of files to the chunk store, as a deploy does.
func packFiles(t *testing.T, d *Store, files map[string]string) bundle.Name {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		write(t, filepath.Join(dir, name), text)
	}
	codec, err := bundle.NewCodec(1)
	if err != nil {
		t.Fatal(err)
	}
	packed, err := bundle.Pack(t.Context(), bundle.Source{Dir: dir, Store: func(_ context.Context, chunks []bundle.Chunk) (err error) {
		for _, chunk := range chunks {
			err = errors.Join(err, d.chunks.Put(codec.Pack(chunk)))
		}
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	return packed.Name
}

func TestAppDirOfAWorker(t *testing.T) {
	d, app := openStore(t), deployedApp(spec.Bundle{Name: strings.Repeat("a", 64), Project: "shop"})
	name := previousName("old", "api", "api2/db")
	if name != "api2/db" {
		t.Errorf("got %q for a path beside the app, want it unchanged", name)
	}
	files := d.Handovers.workerFiles(supervisor.Spec{Dir: d.ReleaseDir(app) + "/apps/api"})
	if files.AppDir != "apps/api" {
		t.Errorf("got %+v for a worker in apps/api", files)
	}
}
