package assets

import (
	"cmp"
	"context"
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
	// hadSeveral is set once there was a second release. From then on a request may be between Find and Open at any change.
	hadSeveral bool
	modified   uint64 // of the app, when the ledger last followed it

	saving     bool // a goroutine writes it
	stopAsking context.CancelFunc
	timer      *time.Timer
}

// load is how far a release is here.
type load struct {
	manifest *manifest
	standIn  *manifest // the trimmed one of a release that has come back; it answers while manifest is nil
	failed   bool      // requests do not wait for it any more
	fetched  bool      // the chunks of its assets are on this server
	// cancel is not nil while a goroutine works for it.
	cancel context.CancelFunc
}

// needsManifests reports whether there is anything to compare, or a request to finish.
func (s *site) needsManifests() bool { return s.hadSeveral || s.asks > 0 }

// settle applies time and limits to the ledger, and returns the table for requests. dropped counts releases beyond a limit.
func (s *site) settle(now time.Time) (t *table, dropped int) {
	t = &table{replaced: make(chan struct{}), pending: s.asks > maxAsks-awaitedAsks, modified: s.modified}
	var kept []api.AssetRelease
	var budget formerBudget
	loads, loading := make(map[string]*load), false
	for _, r := range dropOutdated(s.ledger.Releases, s.keep, now) {
		if !meetsConditions(s.ledger.Releases[0], r) { // it still serves, but nothing of it is public any more
			t.add(r, &load{})
			kept = append(kept, r)
			continue
		}
		l := s.loadOf(r)
		if !isServing(r) {
			if l.manifest != nil && !l.manifest.trimmed && !loading {
				l.manifest = l.manifest.trim(listOutlasting(r, kept, loads))
			}
			if l.manifest != nil && len(l.manifest.files) == 0 {
				continue
			}
			if !budget.take(l.manifest) {
				dropped++
				continue
			}
		}
		t.add(r, l)
		kept, loads[keyOf(r)], loading = append(kept, r), l, loading || l.manifest == nil && !l.failed
	}
	for key, l := range s.loads {
		if loads[key] == nil && l.cancel != nil {
			l.cancel()
		}
	}
	s.ledger.Releases, s.loads, s.hadSeveral = kept, loads, s.hadSeveral || len(kept) > 1
	t.pending = t.pending || loading && s.needsManifests()
	return t, dropped
}

// listOutlasting returns the manifests of later releases that cannot be dropped before r.
func listOutlasting(r api.AssetRelease, later []api.AssetRelease, loads map[string]*load) (all []*manifest) {
	for _, other := range later {
		if l := loads[keyOf(other)]; l != nil && l.manifest != nil && meetsConditions(r, other) {
			all = append(all, l.manifest)
		}
	}
	return all
}

// formerBudget counts former releases against the limits.
type formerBudget struct {
	releases, files int
	bytes           int64
}

// take reports whether there is room for a release. The first always fits: a rollback needs its chunks too.
func (b *formerBudget) take(m *manifest) bool {
	if b.releases++; m != nil && m.trimmed {
		b.files, b.bytes = b.files+len(m.files), b.bytes+m.countBytes()
	}
	return b.releases == 1 || b.releases <= maxFormerReleases && b.files <= maxFormerFiles && b.bytes <= maxFormerBytes
}

func (t *table) add(r api.AssetRelease, l *load) {
	if isServing(r) {
		if t.bundles = append(t.bundles, r.Bundle); l.manifest != nil {
			t.serving = append(t.serving, l.manifest)
			return
		}
		t.unloaded++
	}
	if m := cmp.Or(l.manifest, l.standIn); m != nil {
		t.former = append(t.former, m)
	}
}

// loadOf returns the load of a release. It begins again if a trimmed release has come back.
func (s *site) loadOf(r api.AssetRelease) *load {
	key := keyOf(r)
	l := s.loads[key]
	if l != nil && (!isServing(r) || l.manifest == nil || !l.manifest.trimmed) {
		return l
	}
	if l != nil && l.cancel != nil {
		l.cancel()
	}
	if s.loads[key] = new(load); l != nil {
		s.loads[key].standIn = l.manifest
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
