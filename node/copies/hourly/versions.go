package hourly

import (
	"context"
	"errors"
	"slices"
	"time"

	"meshnode/node/copies"
	"meshnode/node/copies/packs"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

// listCandidates returns the versions that a restore tries, best first: the newest of each place that fits the choice.
func listCandidates(listing copies.Listing, s packs.Series, choice api.CopyChoice) (candidates []packs.Version) {
	for _, v := range packs.ListNewestFirst(listing) {
		isInTime := choice.At.IsZero() || !v.Time.After(choice.At)
		isWanted := isInTime && (choice.AllowsPartial || !v.IsPartial)
		hasPlace := slices.ContainsFunc(candidates, func(other packs.Version) bool { return other.Place == v.Place })
		if v.Series == s && isWanted && !hasPlace {
			candidates = append(candidates, v)
		}
	}
	// Both copies of one hour are as good, and a server is nearer.
	if len(candidates) > 1 && copies.IsOffSite(candidates[0].Place) && candidates[0].Time.Sub(candidates[1].Time) < time.Minute {
		candidates[0], candidates[1] = candidates[1], candidates[0]
	}
	return candidates
}

// describe returns what each place has of each series.
func describe(listing copies.Listing) api.FileCopies {
	all := api.FileCopies{Series: []api.FileSeries{}}
	if listing.Err() != nil {
		all.Unread = listing.Err().Error()
	}
	for _, has := range listing {
		for _, versions := range splitSeries(packs.ListVersions(has)) {
			s := api.FileSeries{Project: versions[0].Project, Node: versions[0].Node, Place: has.Name}
			for _, v := range versions {
				s.Times = append(s.Times, v.Time)
			}
			all.Series = append(all.Series, s)
		}
	}
	return all
}

func splitSeries(versions []packs.Version) (series [][]packs.Version) {
	for i, v := range versions {
		if i == 0 || v.Series != versions[i-1].Series {
			series = append(series, nil)
		}
		series[len(series)-1] = append(series[len(series)-1], v)
	}
	return series
}

// RunPruning removes expired versions each hour, until ctx ends. Only the leader calls it.
func (c *Copier) RunPruning(ctx context.Context) {
	for pause := time.Minute; tick.Sleep(ctx, pause); pause = time.Hour {
		err := c.Prune(ctx)
		if err != nil && ctx.Err() == nil {
			c.Logger.Warn("cannot remove expired copies of files", "err", err)
		}
	}
}

// Prune keeps the last whole version of the files that the cluster has or misses, however old it is.
func (c *Copier) Prune(ctx context.Context) error {
	listing := c.places.Survey(ctx, packs.Folder)
	expiry, err := listing.PlanExpiry(ctx, c.Now())
	recorded := listRecorded(c.Config().Data)
	var expired []copies.Object
	for _, has := range listing {
		expired = append(expired, packs.ListAbandoned(has, expiry)...)
		for _, versions := range splitSeries(packs.ListVersions(has)) {
			var needed packs.Version
			if recorded[versions[0].Series] {
				needed = findNeeded(listing, has.Name, versions[0].Series)
			}
			objects, listErr := packs.ListExpired(ctx, has, versions, packs.CountExpired(versions, needed, expiry))
			expired, err = append(expired, objects...), errors.Join(err, listErr)
		}
	}
	return errors.Join(err, listing.Remove(ctx, expired))
}

// findNeeded returns the last whole version in the bucket, or the last on any server.
func findNeeded(listing copies.Listing, place string, s packs.Series) packs.Version {
	for _, v := range listCandidates(listing, s, api.CopyChoice{}) {
		if copies.IsOffSite(v.Place) == copies.IsOffSite(place) {
			return v
		}
	}
	return packs.Version{}
}

func listRecorded(data spec.DataMap) map[packs.Series]bool {
	recorded := make(map[packs.Series]bool)
	for project := range data {
		for _, record := range data.ListMissing(project, []string{""}) { // with no real member, it returns all
			recorded[packs.Series{Project: foldername.Of(project), Node: record.Node}] = true
		}
	}
	return recorded
}
