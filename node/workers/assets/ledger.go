package assets

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// maxFormerReleases is how many releases of a site are kept beside those that serve.
const maxFormerReleases = 32

// describeRelease returns the entry of an app's release, without its builds.
func describeRelease(app spec.App) api.AssetRelease {
	return api.AssetRelease{Release: app.Release, Bundle: app.Bundle.Name, Layout: layoutOf(app), Conditions: listConditions(app),
		Openings: listOpenings(app.Web)}
}

// keyOf is the same for releases that have the same assets.
func keyOf(r api.AssetRelease) string { return fmt.Sprint(r.Bundle, r.Layout) }

func isServing(r api.AssetRelease) bool { return r.Ended.IsZero() }

// appView is an app as this server sees it.
type appView struct {
	c   *spec.Cluster
	app spec.App
	// running are the releases that have processes here. After a refusal they answer until their successors are ready.
	running []uint64
}

// isLingering reports whether this server has a worker of a release that the configuration no longer runs.
func (v appView) isLingering() bool {
	return slices.ContainsFunc(v.running, func(r uint64) bool { return r != v.app.Release && r != v.app.Rollout.Stable })
}

// listServing returns the releases that may have workers, the present one first. One that is known gets no further builds: the app
// that ran them may be deleted by now.
func listServing(v appView, known []api.AssetRelease) (serving []api.AssetRelease) {
	apps := []spec.App{v.app}
	for _, past := range slices.Backward(v.c.History[v.app.Name]) {
		if r := past.App.Release; (r == v.app.Rollout.Stable || slices.Contains(v.running, r)) && !past.App.Bundle.IsZero() {
			apps = append(apps, past.App)
		}
	}
	for _, a := range apps {
		r := describeRelease(a)
		r.Layout.Builds, _ = findBuilds(v.c, a)
		if i := slices.IndexFunc(known, func(k api.AssetRelease) bool { return k.Release == r.Release }); i >= 0 {
			r.Layout.Builds = without(r.Layout.Builds, without(r.Layout.Builds, known[i].Layout.Builds))
		}
		serving = append(serving, r)
	}
	return serving
}

// followApp returns a ledger as an app is now. now is zero if this server may have been away since the last call.
func followApp(l api.AssetLedger, v appView, now time.Time) (next api.AssetLedger) {
	c, app := v.c, v.app
	if l.Created != app.Created {
		l = api.AssetLedger{}
	}
	next = api.AssetLedger{Created: app.Created, Seen: max(app.Newest, app.Release), Releases: listServing(v, l.Releases),
		Incomplete: l.Incomplete, Forgotten: l.Forgotten}
	for _, past := range c.History[app.Name] { // this server may have been away while the feature was off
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
		switch r.Layout.Builds = without(r.Layout.Builds, contested); {
		case hasRelease(next.Releases, r), r.Release <= next.Forgotten:
			continue
		case !isServing(r):
		case now.IsZero() || missed:
			r.Ended, missed = guessEnd(c, app, r.Release), true
		default:
			r.Ended = now
		}
		next.Releases = append(next.Releases, completeOpenings(r, c.History[app.Name]))
	}
	next.Incomplete = next.Incomplete || missed
	return next
}

// completeOpenings adds what a server of an older version has not recorded. A release that the history lacks counts as fully guarded.
func completeOpenings(r api.AssetRelease, history []spec.Past) api.AssetRelease {
	if i := slices.IndexFunc(history, func(past spec.Past) bool { return past.App.Release == r.Release }); r.Openings == nil && i >= 0 {
		r.Openings = listOpenings(history[i].App.Web)
	}
	return r
}

func hasRelease(all []api.AssetRelease, r api.AssetRelease) bool {
	key := keyOf(r)
	return slices.ContainsFunc(all, func(other api.AssetRelease) bool { return keyOf(other) == key })
}

// guessEnd returns the earliest time at which a release can have stopped: when the next one was proposed, or it itself was.
func guessEnd(c *spec.Cluster, app spec.App, release uint64) time.Time {
	since := int64(1)
	for _, past := range append(slices.Clone(c.History[app.Name]), spec.Past{App: app}) {
		if past.App.Release <= release+1 {
			since = max(since, past.App.Since)
		}
	}
	return time.Unix(since, 0)
}

// mergeLedger adds the former releases that a peer knows. peerNow is that peer's time at now.
func mergeLedger(l, peer api.AssetLedger, now, peerNow time.Time) api.AssetLedger {
	if peer.Created != l.Created {
		return l
	}
	l.Releases = slices.Clone(l.Releases)
	for _, r := range peer.Releases {
		isBehind := r.Release > l.Seen || isServing(r) && peer.Seen < l.Seen // one of the two servers is
		servesHere := slices.ContainsFunc(l.Releases, func(own api.AssetRelease) bool { return isServing(own) && own.Release == r.Release })
		if isBehind || servesHere || r.Release <= max(l.Forgotten, peer.Forgotten) {
			continue
		}
		r.Ended = now.Add(min(cmp.Or(r.Ended, peerNow).Sub(peerNow), 0))
		key := keyOf(r)
		switch i := slices.IndexFunc(l.Releases, func(own api.AssetRelease) bool { return keyOf(own) == key }); {
		case i < 0:
			l.Releases = append(l.Releases, r)
		case !isServing(l.Releases[i]) && l.Releases[i].Ended.Before(r.Ended):
			l.Releases[i] = r
		}
	}
	return l
}

// without returns the words of a list that another lacks.
func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(word string) bool { return slices.Contains(others, word) })
}

// dropOutdated orders releases, and removes those whose time is over or whose conditions the newest one has given up.
func dropOutdated(releases []api.AssetRelease, keep time.Duration, now time.Time) []api.AssetRelease {
	var serving, former []api.AssetRelease
	for _, r := range releases {
		switch {
		case hasRelease(serving, r):
		case isServing(r):
			serving = append(serving, r)
		case now.Before(r.Ended.Add(keep)) && meetsConditions(releases[0], r):
			former = append(former, r)
		}
	}
	slices.SortStableFunc(former, func(x, y api.AssetRelease) int { return y.Ended.Compare(x.Ended) })
	return append(serving, former...)
}
