package assets

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/bundle"
	"meshnode/store/spec"
)

// slowChunks delays the loading of manifests.
type slowChunks struct {
	localChunks
	delay time.Duration
}

func (c slowChunks) Open(ctx context.Context, name bundle.Name) (bundle.Root, bundle.Index, error) {
	time.Sleep(c.delay)
	return c.localChunks.Open(ctx, name)
}

// openAcrossRollback finds a file of the first of two releases, rolls back to that release, and then opens the file.
func openAcrossRollback(t *testing.T, delay time.Duration, path, secondFile string) (text []byte, err error) {
	t.Helper()
	chunks := newChunks(t)
	first, second := chunks.pack(t, "public"+path+"=first"), chunks.pack(t, secondFile)
	synctest.Test(t, func(t *testing.T) {
		k := New(Options{Folder: t.TempDir(), Chunks: slowChunks{chunks, delay}, Running: func(string) []uint64 { return nil },
			Logger: hclog.NewNullLogger()})
		defer k.work.Wait()
		app := siteApp("web", "node")
		app.Web.Assets.Folders = map[string]string{"/": spec.InRelease + "/public"}
		deploy := func(name string) {
			app.Release, app.Bundle.Name = app.Release+1, name
			k.follow(t.Context(), nil, clusterOf(app), true)
		}
		deploy(first)
		deploy(second)
		if k.work.Wait(); !k.Find("web", path) {
			t.Fatal("the former release's file is not found")
		}
		deploy(first)
		asset, openErr := k.Open(t.Context(), "web", path)
		if err = openErr; err == nil {
			text, err = io.ReadAll(asset.Content)
		}
	})
	return text, err
}

func TestFileThatWasFoundOpensAfterARollback(t *testing.T) {
	for _, path := range []string{"/first-0a1b2c3d.js", "/plain.js"} {
		for _, secondFile := range []string{"public/second-0a1b2c3d.js", "no-assets.txt"} {
			if text, err := openAcrossRollback(t, time.Second, path, secondFile); string(text) != "first" {
				t.Errorf("%s, back from a release with %s: got %q, %v", path, secondFile, text, err)
			}
		}
	}
}

func TestFileIsNotCalledMissingWhileItsManifestIsLate(t *testing.T) {
	_, err := openAcrossRollback(t, maxWait+time.Second, "/first-0a1b2c3d.js", "no-assets.txt")
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want an error that a client may retry", err)
	}
}
