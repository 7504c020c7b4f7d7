package assets

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

const (
	firstScript  = "/first-0a1b2c3d.js"
	secondScript = "/second-0a1b2c3d.js"
)

// deployedSite holds the assets of the app web after two releases. Loading a manifest takes loadTime.
type deployedSite struct {
	localChunks
	t             *testing.T
	assets        *Manager
	app           spec.App
	first, second string // bundles
	running       []uint64
	history       []spec.Past
	loadTime      time.Duration
}

func (s *deployedSite) Open(ctx context.Context, name bundle.Name) (bundle.Root, bundle.Index, error) {
	time.Sleep(s.loadTime) // a slow peer, in fake time
	return s.localChunks.Open(ctx, name)
}

// withTwoReleases runs test under synctest, after deploying two releases with one public file each.
func withTwoReleases(t *testing.T, firstPath, secondPath string, test func(*testing.T, *deployedSite)) {
	t.Helper()
	s := &deployedSite{localChunks: newChunks(t), app: siteApp("web", "node"), loadTime: time.Second}
	s.first, s.second = s.pack(t, "public"+firstPath), s.pack(t, "public"+secondPath)
	s.app.Web.Assets.Folders = map[string]string{"/": spec.InRelease + "/public"}
	s.app.Web.Rules.Allow = []string{"10.0.0.0/8"}
	synctest.Test(t, func(t *testing.T) {
		s.t, s.assets = t, New(Options{Folder: t.TempDir(), Chunks: s, Running: func(string) []uint64 { return s.running },
			AppVersion: func(string) uint64 { return s.app.Modified }, Logger: hclog.NewNullLogger()})
		defer s.assets.work.Wait()
		for _, name := range []string{s.first, s.second} {
			s.commit(name)
			s.follow()
		}
		s.assets.work.Wait()
		test(t, s)
	})
}

// commit creates a release, which s.assets does not see until follow is called.
func (s *deployedSite) commit(name string) {
	if s.app.Release > 0 {
		s.history = append(s.history, spec.Past{App: s.app})
	}
	s.app.Release, s.app.Modified, s.app.Bundle.Name = s.app.Release+1, s.app.Modified+1, name
}

func (s *deployedSite) follow(neighbours ...spec.App) {
	c := clusterOf(append(neighbours, s.app)...)
	c.History = map[string][]spec.Past{"web": s.history}
	s.assets.applyConfig(s.t.Context(), nil, c, true)
}

// request looks up path as the proxy does, and returns once the lookup has finished or is blocked.
func (s *deployedSite) request(folder, path string) <-chan bool {
	found := make(chan bool, 1)
	go func() { found <- s.assets.MayServe("web", folder, []byte(path)) && s.assets.Find("web", folder, path) }()
	synctest.Wait()
	return found
}

func TestReturningReleaseAnswersWhileItsManifestLoads(t *testing.T) {
	withTwoReleases(t, "/plain.js", secondScript, func(t *testing.T, s *deployedSite) {
		s.running, s.loadTime = []uint64{2}, maxWait+time.Second
		s.commit(s.first)
		s.follow()
		if _, err := s.assets.Open(t.Context(), "web", "/plain.js"); err != nil || !<-s.request("", "/plain.js") {
			t.Errorf("the file is not answered: %v", err)
		}
	})
}

func TestWeaklyHashedScriptWaitsForTheReturningManifest(t *testing.T) {
	withTwoReleases(t, firstScript, "/main-abcdefgh.js", func(t *testing.T, s *deployedSite) {
		s.running = []uint64{2}
		s.commit(s.first)
		if s.follow(); !<-s.request("", "/main-abcdefgh.js") {
			t.Error("the script is left to workers that may lack it")
		}
	})
}

func TestFoundFileWaitsWhileANeighbourMakesItsManifestLoadAgain(t *testing.T) {
	for loadTime, want := range map[time.Duration]error{time.Second: nil, maxWait + time.Second: context.DeadlineExceeded} {
		withTwoReleases(t, "/plain.js", secondScript, func(t *testing.T, s *deployedSite) {
			s.loadTime = loadTime
			s.follow(siteApp("admin", "npm start"))
			if _, err := s.assets.Open(t.Context(), "web", "/plain.js"); !errors.Is(err, want) {
				t.Errorf("with a manifest after %v: got %v, want %v", loadTime, err, want)
			}
		})
	}
}

func TestRequestWithTheFormerFolderGetsThePresentScript(t *testing.T) {
	withTwoReleases(t, firstScript, "/index.html", func(t *testing.T, s *deployedSite) {
		s.commit(s.first)
		s.follow()
		if s.assets.work.Wait(); !<-s.request(s.second, firstScript) {
			t.Error("the script is left to the app")
		}
		if <-s.request(s.first, firstScript) || <-s.request("", firstScript) {
			t.Error("a script of the only release is taken from the app")
		}
	})
}

func TestScriptWaitsUntilTheTableFollowsARollback(t *testing.T) {
	withTwoReleases(t, firstScript, secondScript, func(t *testing.T, s *deployedSite) {
		s.commit(s.first)
		script, page := s.request("", secondScript), s.request("", "/index.html")
		if len(page) == 0 {
			t.Error("a page waits for the table")
		}
		if s.follow(); !<-script {
			t.Error("the script is left to workers that may lack it")
		}
	})
}

func TestFormerFileEndsAtTheCommitThatRemovesItsGuard(t *testing.T) {
	withTwoReleases(t, "/plain.js", secondScript, func(t *testing.T, s *deployedSite) {
		s.commit(s.second)
		s.app.Web.Rules.Allow = nil
		found := s.request("", "/plain.js")
		s.follow()
		if _, err := s.assets.Open(t.Context(), "web", "/plain.js"); <-found || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the file is answered without its guard: %v", err)
		}
	})
}

func TestWaitingRequestGetsItsFileWhenTheManagerStops(t *testing.T) {
	withTwoReleases(t, firstScript, secondScript, func(t *testing.T, s *deployedSite) {
		s.commit(s.second)
		found := s.request("", firstScript)
		if len(found) > 0 {
			t.Fatal("the request does not wait for the table")
		}
		if close(s.assets.stopped); !<-found {
			t.Error("the script is left to workers that lack it")
		}
	})
}
