package assets

import (
	"maps"
	"slices"
	"time"

	"meshnode/node/api"
)

// Limits on the former releases of one site, after trimming. The oldest go first.
const (
	maxFormerFiles = 100_000
	maxFormerBytes = 1 << 30
)

// site is the state of one app. The keeper's lock guards it.
type site struct {
	name    string
	ledger  api.AssetLedger // without releases if the app keeps no assets
	keep    time.Duration
	loads   map[string]*load // by keyOf
	asks    int              // how often the peers are still to be asked for their ledgers
	lingers bool             // see appView.isLingering
	saved   []byte           // what the ledger's file holds

	timer *time.Timer
	wake  chan struct{} // not nil while a goroutine works for the site
}

// load is how far a release is here.
type load struct {
	manifest *manifest
	failed   bool // requests do not wait for it any more
	fetched  bool // the chunks of its assets are on this server
}

// needsManifests reports whether there is anything to compare.
func (s *site) needsManifests() bool { return len(s.ledger.Releases) > 1 }

// settle applies time and limits to the ledger, and returns the table for requests. dropped counts releases beyond a limit.
func (s *site) settle(now time.Time) (t *table, dropped int) {
	t = &table{replaced: make(chan struct{}), pending: s.asks > maxAsks-awaitedAsks}
	var kept []api.AssetRelease
	var formers, files int
	var bytes int64
	loading := false
	for _, r := range dropOutdated(s.ledger.Releases, s.keep, now) {
		l := s.loadOf(r)
		if !isServing(r) {
			if l.manifest != nil && !l.manifest.trimmed && t.unloaded == 0 {
				l.manifest = l.manifest.trim(slices.Concat(t.serving, t.former))
			}
			if l.manifest != nil && len(l.manifest.files) == 0 {
				continue
			}
			if formers++; l.manifest != nil {
				files, bytes = files+len(l.manifest.files), bytes+l.manifest.countBytes()
			}
			if formers > maxFormerReleases || formers > 1 && (files > maxFormerFiles || bytes > maxFormerBytes) {
				dropped++
				continue
			}
		}
		t.add(r, l.manifest)
		kept, loading = append(kept, r), loading || l.manifest == nil && !l.failed
	}
	s.ledger.Releases = kept
	t.pending = t.pending || loading && s.needsManifests()
	maps.DeleteFunc(s.loads, func(key string, _ *load) bool {
		return !slices.ContainsFunc(kept, func(r api.AssetRelease) bool { return keyOf(r) == key })
	})
	return t, dropped
}

func (t *table) add(r api.AssetRelease, m *manifest) {
	switch {
	case m != nil && isServing(r):
		t.serving = append(t.serving, m)
	case m != nil:
		t.former = append(t.former, m)
	case isServing(r):
		t.unloaded++
	}
}

// loadOf returns the load of a release. It begins again if a trimmed release has come back.
func (s *site) loadOf(r api.AssetRelease) *load {
	key := keyOf(r)
	if l := s.loads[key]; l == nil || isServing(r) && l.manifest != nil && l.manifest.trimmed {
		s.loads[key] = &load{}
	}
	return s.loads[key]
}

// lingerCheck is how often a site looks whether the last worker of a former release has ended. Noticing that late loses nothing.
const lingerCheck = time.Second

// nextCheck returns how soon the site changes without a change of the configuration.
func (s *site) nextCheck() (time.Duration, bool) {
	if s.lingers {
		return lingerCheck, true
	}
	if n := len(s.ledger.Releases); n > 0 && !isServing(s.ledger.Releases[n-1]) {
		return time.Until(s.ledger.Releases[n-1].Ended.Add(s.keep)), true
	}
	return 0, false
}
