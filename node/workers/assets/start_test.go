package assets

import (
	"context"
	"errors"
	"testing"
	"time"

	"meshnode/node/portable/bundle"
)

// lateChunks cannot be reached at first, as on a node that knows no peer yet.
type lateChunks struct {
	Chunks
	from time.Time
}

func (c lateChunks) Open(ctx context.Context, name bundle.Name) (bundle.Root, bundle.Index, error) {
	if time.Now().Before(c.from) {
		return bundle.Root{}, bundle.Index{}, errors.New("no peer has it")
	}
	return c.Chunks.Open(ctx, name)
}

// The routes may know a site before the manager does. Without a saved ledger, nothing else says that the site has old scripts.
func TestRequestWaitsForTheFirstManifestsOfASite(t *testing.T) {
	withTwoReleases(t, firstScript, secondScript, func(t *testing.T, s *deployedSite) {
		t.Helper()
		options := s.assets.opts
		options.Folder, options.Chunks = t.TempDir(), lateChunks{Chunks: s, from: time.Now().Add(time.Second / 2)}
		s.assets, s.running = New(options), []uint64{1, 2}
		defer s.assets.work.Wait()

		if s.assets.SingleRelease("web").Load() || !s.assets.MayServe("web", "", []byte(firstScript)) {
			t.Fatal("the request goes to the app at once")
		}

		isFound := s.request("", firstScript)
		s.follow()
		if !<-isFound {
			t.Error("the script of the first release is not found")
		}
	})
}
