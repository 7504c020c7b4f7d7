package assets

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// maxOldReleases limits the previous releases in a site's ledger (the list of releases whose assets are kept).
const maxOldReleases = 32

// describeRelease returns the ledger entry for an app's release, without Layout.Builds.
func describeRelease(app spec.App) api.AssetRelease {
	return api.AssetRelease{Release: app.Release, Bundle: app.Bundle.Name, Layout: layoutOf(app), Conditions: listConditions(app),
		Exemptions: listLiftedGuards(app.Web)}
}

// releaseKey is equal for releases that have the same assets.
func releaseKey(r api.AssetRelease) string { return fmt.Sprint(r.Bundle, r.Layout) }

func isServing(r api.AssetRelease) bool { return r.Ended.IsZero() }

type appView struct {
	config *spec.Cluster
	app    spec.App
	// running lists the releases with local processes. A refused release keeps serving until its replacement is ready.
	running []uint64
}

// hasObsoleteWorker reports whether a local worker runs neither the current release nor the one that a rollout is replacing (Stable).
func (v appView) hasObsoleteWorker() bool {
	return slices.ContainsFunc(v.running, func(r uint64) bool { return r != v.app.Release && r != v.app.Rollout.Stable })
}

// listServing returns the releases that may have workers, current release first. A release in known never gains build folders, because they
// may belong to an app that has since been deleted.
func listServing(v appView, known []api.AssetRelease) (serving []api.AssetRelease) {
	apps := []spec.App{v.app}
	for _, past := range slices.Backward(v.config.History[v.app.Name]) {
		if r := past.App.Release; (r == v.app.Rollout.Stable || slices.Contains(v.running, r)) && !past.App.Bundle.IsZero() {
			apps = append(apps, past.App)
		}
	}
	for _, a := range apps {
		r := describeRelease(a)
		r.Layout.Builds, _ = findBuilds(v.config, a)
		if i := slices.IndexFunc(known, func(k api.AssetRelease) bool { return k.Release == r.Release }); i >= 0 {
			r.Layout.Builds = setDifference(r.Layout.Builds, setDifference(r.Layout.Builds, known[i].Layout.Builds))
		}
		serving = append(serving, r)
	}
	return serving
}

// updateLedger returns l updated to the app's current state. now is zero if this server may have been offline since the last call. Created
// identifies the app, Seen is the highest release number observed, and releases up to Forgotten are never kept. If releases were missed,
// the ledger is marked Incomplete, to be filled in from peers.
func updateLedger(l api.AssetLedger, v appView, now time.Time) (next api.AssetLedger) {
	c, app := v.config, v.app
	if l.Created != app.Created {
		l = api.AssetLedger{}
	}
	next = api.AssetLedger{Created: app.Created, Seen: max(app.Newest, app.Release), Releases: listServing(v, l.Releases),
		Incomplete: l.Incomplete, Forgotten: l.Forgotten}
	for _, past := range c.History[app.Name] { // keeping assets may have been turned off while this server was offline
		if past.App.Web.Assets.KeepTime() == 0 && past.Refused == "" {
			next.Forgotten = max(next.Forgotten, past.App.Release)
		}
	}
	known := max(l.Seen, next.Forgotten)
	seen := known
	for _, r := range next.Releases {
		if r.Release > known {
			seen++
		}
	}
	missed := seen < next.Seen
	_, contested := findBuilds(c, app)
	for _, r := range l.Releases {
		switch r.Layout.Builds = setDifference(r.Layout.Builds, contested); {
		case hasRelease(next.Releases, r), r.Release <= next.Forgotten:
			continue
		case !isServing(r):
		case now.IsZero() || missed:
			r.Ended, missed = guessEnd(c, app, r.Release), true
		default:
			r.Ended = now
		}
		next.Releases = append(next.Releases, fillLiftedGuards(r, c.History[app.Name]))
	}
	next.Incomplete = next.Incomplete || missed
	return next
}

// fillLiftedGuards recovers r.Exemptions (access rules that locations turn off) from history, as older versions did not record them.
func fillLiftedGuards(r api.AssetRelease, history []spec.Past) api.AssetRelease {
	if i := slices.IndexFunc(history, func(past spec.Past) bool { return past.App.Release == r.Release }); r.Exemptions == nil && i >= 0 {
		r.Exemptions = listLiftedGuards(history[i].App.Web)
	}
	return r
}

func hasRelease(all []api.AssetRelease, r api.AssetRelease) bool {
	key := releaseKey(r)
	return slices.ContainsFunc(all, func(other api.AssetRelease) bool { return releaseKey(other) == key })
}

// guessEnd returns the earliest time at which a release can have stopped: the proposal time of its successor, or else its own.
func guessEnd(c *spec.Cluster, app spec.App, release uint64) time.Time {
	proposedAt := int64(1)
	for _, past := range append(slices.Clone(c.History[app.Name]), spec.Past{App: app}) {
		if past.App.Release <= release+1 {
			proposedAt = max(proposedAt, past.App.Since)
		}
	}
	return time.Unix(proposedAt, 0)
}

// mergeLedger adds the previous releases from a peer's ledger. peerNow is the peer's clock reading at local time now.
func mergeLedger(l, peer api.AssetLedger, now, peerNow time.Time) api.AssetLedger {
	if peer.Created != l.Created {
		return l
	}
	l.Releases = slices.Clone(l.Releases)
	for _, r := range peer.Releases {
		isBehind := r.Release > l.Seen || (isServing(r) && peer.Seen < l.Seen) // either this server or the peer lags
		servesHere := slices.ContainsFunc(l.Releases, func(own api.AssetRelease) bool { return isServing(own) && own.Release == r.Release })
		if isBehind || servesHere || r.Release <= max(l.Forgotten, peer.Forgotten) {
			continue
		}
		r.Ended = now.Add(min(cmp.Or(r.Ended, peerNow).Sub(peerNow), 0))
		key := releaseKey(r)
		switch i := slices.IndexFunc(l.Releases, func(own api.AssetRelease) bool { return releaseKey(own) == key }); {
		case i < 0:
			l.Releases = append(l.Releases, r)
		case !isServing(l.Releases[i]) && l.Releases[i].Ended.Before(r.Ended):
			l.Releases[i] = r
		}
	}
	return l
}

func setDifference(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(word string) bool { return slices.Contains(others, word) })
}

// dropOutdated sorts releases, serving first and then newest first. It removes previous releases that have expired, or that had an access
// restriction or public folder which the current release lacks.
func dropOutdated(releases []api.AssetRelease, retention time.Duration, now time.Time) []api.AssetRelease {
	var serving, previous []api.AssetRelease
	for _, r := range releases {
		switch {
		case hasRelease(serving, r):
		case isServing(r):
			serving = append(serving, r)
		case now.Before(r.Ended.Add(retention)) && hasGuardsAndFolders(releases[0], r): // releases[0] is the current release
			previous = append(previous, r)
		}
	}
	slices.SortStableFunc(previous, func(x, y api.AssetRelease) int { return y.Ended.Compare(x.Ended) })
	return append(serving, previous...)
}
