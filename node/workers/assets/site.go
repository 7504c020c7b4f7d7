package assets

import (
	"cmp"
	"context"
	"time"

	"meshnode/node/portable/api"
)

// Limits on a site's previous releases, after trimming the files that later releases also have. The oldest are dropped first.
const (
	maxOldFiles = 100_000
	maxOldBytes = 1 << 30
)

// site is the asset state of one app, guarded by Manager.mu.
type site struct {
	name         string
	ledger       api.AssetLedger       // the releases whose assets are kept; may be empty
	retention    time.Duration         // how long assets are kept after their release stops serving
	loads        map[string]*loadState // by releaseKey
	syncsLeft    int                   // remaining attempts to get the ledger from peers
	hasOldWorker bool                  // a worker of a replaced release still runs here
	saved        []byte                // contents of the ledger file
	// hadManyReleases is set once there is a second release. It is never cleared, because a request in flight may still need a manifest.
	hadManyReleases bool
	appVersion      uint64 // Raft index of the app's last change, as of the last ledger update

	saving     bool // saveLedger is running
	cancelSync context.CancelFunc
	timer      *time.Timer
}

// loadState tracks the loading of one release's manifest (asset list) and chunks.
type loadState struct {
	manifest *manifest
	fallback *manifest // after a rollback, the trimmed manifest, used while manifest is nil
	failed   bool      // requests no longer wait for the manifest
	fetched  bool      // the chunks of its assets are on this server
	// cancel is non-nil while a goroutine is loading.
	cancel context.CancelFunc
}

// needsManifests is false for a site that has only had one release and expects no others from peers.
func (s *site) needsManifests() bool { return s.hadManyReleases || s.syncsLeft > 0 }

// buildTable prunes the ledger by age and limits, and returns the lookup table for requests. dropped counts releases over a limit.
func (s *site) buildTable(now time.Time) (t *table, dropped int) {
	// Requests wait on a pending table, but only during the first few attempts to get the ledger from peers.
	t = &table{replaced: make(chan struct{}), pending: s.syncsLeft > maxSyncAttempts-blockingAttempts, appVersion: s.appVersion}
	var kept []api.AssetRelease
	var budget releaseBudget
	loads, loading := make(map[string]*loadState), false
	for _, r := range dropOutdated(s.ledger.Releases, s.retention, now) {
		// r is still serving, but the current release has removed one of its guards or public folders: list r without its files.
		if !hasGuardsAndFolders(s.ledger.Releases[0], r) {
			t.addRelease(r, &loadState{})
			kept = append(kept, r)
			continue
		}
		l := s.loadStateOf(r)
		if !isServing(r) {
			if l.manifest != nil && !l.manifest.trimmed && !loading {
				l.manifest = l.manifest.withoutFilesOf(listOutlasting(r, kept, loads))
			}
			if l.manifest != nil && len(l.manifest.files) == 0 {
				continue
			}
			if !budget.tryAdd(l.manifest) {
				dropped++
				continue
			}
		}
		t.addRelease(r, l)
		kept, loads[releaseKey(r)], loading = append(kept, r), l, loading || (l.manifest == nil && !l.failed)
	}
	for key, l := range s.loads {
		if loads[key] == nil && l.cancel != nil {
			l.cancel()
		}
	}
	s.ledger.Releases, s.loads, s.hadManyReleases = kept, loads, s.hadManyReleases || len(kept) > 1
	t.pending = t.pending || (loading && s.needsManifests())
	return t, dropped
}

// listOutlasting returns the manifests of later releases that cannot be dropped before r: r has all their guards and public folders, so
// removing one of those drops r too.
func listOutlasting(r api.AssetRelease, later []api.AssetRelease, loads map[string]*loadState) (all []*manifest) {
	for _, other := range later {
		if l := loads[releaseKey(other)]; l != nil && l.manifest != nil && hasGuardsAndFolders(r, other) {
			all = append(all, l.manifest)
		}
	}
	return all
}

type releaseBudget struct {
	releases, files int
	bytes           int64
}

// tryAdd counts a previous release and reports whether it fits the limits. The first always fits: a rollback needs its chunks anyway.
func (b *releaseBudget) tryAdd(m *manifest) bool {
	if b.releases++; m != nil && m.trimmed {
		b.files, b.bytes = b.files+len(m.files), b.bytes+m.countBytes()
	}
	return b.releases == 1 ||
		(b.releases <= maxOldReleases && b.files <= maxOldFiles && b.bytes <= maxOldBytes)
}

func (t *table) addRelease(r api.AssetRelease, l *loadState) {
	if isServing(r) {
		if t.bundles = append(t.bundles, r.Bundle); l.manifest != nil {
			t.serving = append(t.serving, l.manifest)
			return
		}
		t.unloaded++
	}
	if m := cmp.Or(l.manifest, l.fallback); m != nil {
		t.previous = append(t.previous, m)
	}
}

// loadStateOf returns a release's load state, resetting it if a trimmed release is serving again.
func (s *site) loadStateOf(r api.AssetRelease) *loadState {
	key := releaseKey(r)
	l := s.loads[key]
	if l != nil &&
		(!isServing(r) || l.manifest == nil || !l.manifest.trimmed) {
		return l
	}
	if l != nil && l.cancel != nil {
		l.cancel()
	}
	if s.loads[key] = new(loadState); l != nil {
		s.loads[key].fallback = l.manifest
	}
	return s.loads[key]
}

// lingerPollInterval is how often to check whether a previous release's last worker has exited. Noticing late is harmless.
const lingerPollInterval = time.Second

// nextCheck returns the time until the site needs an update even without a configuration change.
func (s *site) nextCheck() (time.Duration, bool) {
	if s.hasOldWorker {
		return lingerPollInterval, true
	}
	if n := len(s.ledger.Releases); n > 0 && !isServing(s.ledger.Releases[n-1]) {
		return time.Until(s.ledger.Releases[n-1].Ended.Add(s.retention)), true
	}
	return 0, false
}
