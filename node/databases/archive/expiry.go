package archive

import (
	"path"
	"slices"
	"strings"

	"meshnode/node/copies"
)

// mergeGrace is for how long pieces stay after a longer one has replaced them. A recovery that has listed them may still read them.
const mergeGrace = 60 * 60

// ListExpired returns the objects that no moment since the horizon needs. lastDumps has the second of the last dump of each database
// that exists: the log with its last writes stays, however old that is.
func ListExpired(logs []Log, e copies.Expiry, lastDumps map[string]int64) (expired []copies.Object) {
	hasLastWrites := make(map[LogID]bool)
	for name, dumped := range lastDumps {
		stays := ListStays(logs, Tenant{Name: name, MayHaveMore: true})
		if len(stays) > 0 && stays[0].Until > dumped {
			hasLastWrites[stays[0].Log.ID] = true
		}
	}
	for _, l := range logs {
		for _, place := range l.listPlaces() {
			own := l.SelectPlace(place)
			isOver := own.findLastSecond() < e.Horizon.Unix()
			othersReach := l.Select(func(other string) bool { return other != place }).findReach()
			isSuperseded := othersReach > own.findReach() && othersReach == l.findReach()
			if isOver && (isSuperseded || !hasLastWrites[l.ID]) {
				expired = append(expired, sortForRemoval(own.Objects)...)
			} else {
				expired = append(expired, own.listOutdated(place, e)...)
			}
		}
	}
	return expired
}

func (l Log) listPlaces() (places []string) {
	for _, o := range l.Objects {
		if !slices.Contains(places, o.Place) {
			places = append(places, o.Place)
		}
	}
	return places
}

// ListPlacesWith returns the places that have the log up to a second, or further.
func (l Log) ListPlacesWith(second int64) []string {
	return slices.DeleteFunc(l.listPlaces(), func(place string) bool { return l.SelectPlace(place).findReach() < second })
}

// findReach returns the last second that can be restored, or 0.
func (l Log) findReach() int64 {
	spans := l.listSpans()
	if len(spans) == 0 {
		return 0
	}
	return spans[len(spans)-1].Until
}

// findLastSecond returns the latest time that the log knows of.
func (l Log) findLastSecond() int64 {
	last := l.ID.Begun
	for _, p := range l.Pieces {
		last = max(last, p.Until)
	}
	for _, b := range l.Bases {
		last = max(last, b.Time)
	}
	return last
}

// sortForRemoval puts the marks of bases first, so that an interrupted removal leaves none without its backup.
func sortForRemoval(objects []copies.Object) []copies.Object {
	isMark := func(o copies.Object) bool { return strings.HasSuffix(o.Name, ".done") }
	marks := slices.DeleteFunc(slices.Clone(objects), func(o copies.Object) bool { return !isMark(o) })
	return append(marks, slices.DeleteFunc(slices.Clone(objects), isMark)...)
}

// findFirstKept returns the position from which a place's log stays. Positions order the bases, so no clock does.
func (l Log) findFirstKept(place string, e copies.Expiry) (start LSN) {
	var spare []LSN // the starts of the bases that could be the first
	for _, b := range l.Bases {
		if !l.isUsable(b) || l.follow(b, forever).End < b.End {
			continue
		}
		if b.Time <= e.FindLastResort().Unix() {
			spare = append(spare, b.Start)
		}
		if b.Time <= e.Horizon.Unix() {
			start = max(start, b.Start)
		}
	}
	slices.Sort(spare)
	if e.NearlyFull[place] && len(spare) > 1 {
		return max(start, spare[1])
	}
	return start
}

// listOutdated is for the log of one place.
func (l Log) listOutdated(place string, e copies.Expiry) []copies.Object {
	start := l.findFirstKept(place, e)
	isOutdated := make(map[string]bool)
	var newestTar string
	for _, b := range l.Bases {
		isOutdated[b.Name()] = b.Start < start
		isOutdated[b.TarName()] = b.Start < start
		newestTar = max(newestTar, b.TarName())
	}
	var longest Piece
	for _, p := range l.Pieces {
		isMerged := p.Timeline == longest.Timeline && p.End <= longest.End
		isSuperseded := isMerged && longest.Until < e.Now.Unix()-mergeGrace
		isOutdated[p.Name()] = p.End <= start || isSuperseded
		if !isMerged {
			longest = p
		}
	}
	return sortForRemoval(slices.DeleteFunc(slices.Clone(l.Objects), func(o copies.Object) bool {
		name := path.Base(o.Name)
		outdated, isKnown := isOutdated[name]
		isAbandoned := !isKnown && strings.HasSuffix(name, tarSuffix) && name < newestTar
		return !outdated && !isAbandoned
	}))
}
