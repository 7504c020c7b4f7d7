package assets

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"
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

// newFollowingKeeper returns a keeper, and a function that gives its app web a release with a bundle.
func newFollowingKeeper(t *testing.T, chunks Chunks) (k *Keeper, deploy func(bundle string)) {
	t.Helper()
	k = New(Options{Folder: t.TempDir(), Chunks: chunks, Running: func(string) []uint64 { return nil }, Logger: hclog.NewNullLogger()})
	t.Cleanup(k.work.Wait)
	app := siteApp("web", "node")
	app.Web.Assets.Folders = map[string]string{"/": spec.InRelease + "/public"}
	return k, func(name string) {
		app.Release, app.Bundle.Name = app.Release+1, name
		k.follow(t.Context(), nil, clusterOf(app), true)
	}
}

// openAcrossRollback finds a file of the first of two releases, rolls back to that release, and then opens the file.
func openAcrossRollback(t *testing.T, delay time.Duration, path, secondFile string) (text []byte, err error) {
	t.Helper()
	chunks := newChunks(t)
	first, second := chunks.pack(t, "public"+path+"=first"), chunks.pack(t, secondFile)
	synctest.Test(t, func(t *testing.T) {
		k, deploy := newFollowingKeeper(t, slowChunks{chunks, delay})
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

func TestScriptWaitsUntilTheTableFollowsARollback(t *testing.T) {
	const script = "/second-0a1b2c3d.js"
	chunks := newChunks(t)
	first, second := chunks.pack(t, "no-assets.txt"), chunks.pack(t, "public"+script)
	synctest.Test(t, func(t *testing.T) {
		k, deploy := newFollowingKeeper(t, chunks)
		deploy(first)
		deploy(second)
		k.work.Wait()
		latest := uint64(2)
		reach := func(index uint64) {
			k.setProgress(&progress{index: index, latest: func() uint64 { return latest }, replaced: make(chan struct{})})
		}
		if reach(2); k.Look("web", []byte(script)) {
			t.Fatal("a script of the only release is taken from the app")
		}
		if latest = 3; k.Look("web", []byte("/index.html")) {
			t.Error("a page waits for the table")
		}
		var requests sync.WaitGroup
		for path, want := range map[string]bool{script: true, "/unknown-0a1b2c3d.js": false} {
			requests.Go(func() {
				begun := time.Now()
				if got := k.Look("web", []byte(path)) && k.Find("web", path); got != want || time.Since(begun) > 0 {
					t.Errorf("%s: found = %v after %v, want %v without a timeout", path, got, time.Since(begun), want)
				}
			})
		}
		synctest.Wait()
		latest = 4 // later changes must not keep these requests waiting
		deploy(first)
		reach(3)
		requests.Wait()
	})
}
