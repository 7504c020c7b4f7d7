package assets

import "testing"

// The routes may know a site before the manager does. Without a saved ledger, nothing else says that the site has old scripts.
func TestRequestWaitsForTheFirstTableOfASite(t *testing.T) {
	withTwoReleases(t, firstScript, secondScript, func(t *testing.T, s *deployedSite) {
		t.Helper()
		options := s.assets.opts
		options.Folder = t.TempDir()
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
