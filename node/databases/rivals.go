package databases

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
)

// successionTime is for how long a cluster must be alone in a bucket before it counts as the successor of the others.
const successionTime = 7 * 24 * time.Hour

// author is a cluster that has written sets into a bucket.
type author struct {
	cluster     string
	first, last time.Time
	offer       string // its newest complete set, or else its newest
}

func findCluster(set string) string { return set[strings.LastIndex(set, "-")+1:] }

// listAuthors takes the sets as listSets returns them, so the author of the newest complete set comes first.
func listAuthors(sets []api.DatabaseCopy, now time.Time) (authors []author) {
	for _, set := range sets {
		cluster := findCluster(set.Name)
		i := slices.IndexFunc(authors, func(a author) bool { return a.cluster == cluster })
		switch {
		case i < 0:
			authors = append(authors, author{cluster: cluster, first: set.Time, last: set.Time, offer: set.Name})
		case set.Time.Before(authors[i].first):
			authors[i].first = set.Time
		case set.Time.After(authors[i].last) && !isInFuture(set.Time, now):
			authors[i].last = set.Time
		}
	}
	return authors
}

// listRivals returns the clusters that may each be production. A restored cluster may be a rehearsal, so the newest set proves nothing
// while another cluster was writing lately, or if an older cluster has outlived its founding.
func listRivals(complete, incomplete []api.DatabaseCopy, now time.Time) []author {
	authors := listAuthors(slices.Concat(complete, incomplete), now)
	if len(authors) == 0 {
		return nil
	}
	newest := authors[0]
	return slices.DeleteFunc(authors, func(other author) bool {
		isRecent := newest.last.Sub(other.last) < successionTime
		hasOutlived := other.first.Before(newest.first) && other.last.After(newest.first)
		return !isRecent && !hasOutlived
	})
}

func rivalsError(rivals []author, self string) error {
	slices.SortFunc(rivals, func(a, b author) int { return a.first.Compare(b.first) })
	var choices []string
	for _, a := range rivals {
		whose := "the cluster"
		if a.cluster == self {
			whose = "this cluster,"
		}
		choices = append(choices, fmt.Sprintf("-backup %s (%s with backups since %s)", a.offer, whose, a.first.Format(time.DateOnly)))
	}
	return api.Errorf(api.CodeConflict, "choose one: "+strings.Join(choices, " or "),
		"%d clusters back up to this bucket, and a later one may be a rehearsal", len(rivals))
}
