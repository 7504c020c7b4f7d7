package databases

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// This file decides which backups stay. It counts days that have a backup, so a wrong clock cannot expire many at once.
const (
	keptNewest, keptDays  = 3, 7
	keptWeeks, keptMonths = 5, 12 // in the bucket
	keptManual            = 12
	maxHeld, heldNights   = 3, 90
	// Dumps below these sizes may halve for no reason. A Redis often holds a queue.
	leastPostgresDump, leastRedisDump = 2 << 10, 1 << 20
)

const proofIsOpen = "its trial has not ended"

func formatDay(t time.Time) string   { return t.UTC().Format(time.DateOnly) }
func formatWeek(t time.Time) string  { return fmt.Sprint(t.UTC().ISOWeek()) }
func formatMonth(t time.Time) string { return t.UTC().Format("2006-01") }

// selectFirsts returns the first of each of the last periods. So what is taken after an accident displaces nothing from before it. In all
// lists of this file, the newest comes first.
func selectFirsts(copies []api.DatabaseCopy, period func(time.Time) string, count int) (kept []api.DatabaseCopy) {
	for i, c := range copies {
		if len(kept) < count && (i == len(copies)-1 || period(copies[i+1].Time) != period(c.Time)) {
			kept = append(kept, c)
		}
	}
	return kept
}

func selectNewest(copies []api.DatabaseCopy, count int) []api.DatabaseCopy {
	return copies[:min(len(copies), count)]
}

func selectRecent(copies []api.DatabaseCopy) []api.DatabaseCopy {
	return slices.Concat(selectNewest(copies, keptNewest), selectFirsts(copies, formatDay, keptDays))
}

func selectKind(copies []api.DatabaseCopy, kind string) []api.DatabaseCopy {
	return slices.DeleteFunc(slices.Clone(copies), func(c api.DatabaseCopy) bool { return cmp.Or(c.Kind, api.BackupNightly) != kind })
}

// selectLastWeek returns the backups that fewer than eight later days have followed.
func selectLastWeek(all []api.DatabaseCopy, now time.Time) (recent []api.DatabaseCopy) {
	days := make(map[string]bool)
	for _, c := range all {
		days[formatDay(c.Time)] = true
		if len(days) <= keptDays+1 || now.Sub(c.Time).Abs() <= keptDays*24*time.Hour {
			recent = append(recent, c)
		}
	}
	return recent
}

// expireBackups removes the backups that are no longer needed from the record, and returns them. A backup displaces only its own kind, and
// an unproven one no proven one.
func (r *record) expireBackups(now time.Time) (expired []api.DatabaseCopy) {
	all := r.ListBackups()
	week := selectLastWeek(all, now)
	manual := selectKind(week, api.BackupManual)
	unproven := slices.DeleteFunc(selectKind(week, api.BackupNightly), func(c api.DatabaseCopy) bool { return c.Reason == "" })
	held := slices.DeleteFunc(slices.Clone(all), func(c api.DatabaseCopy) bool { return c.HeldNights == 0 })
	slices.SortStableFunc(held, func(a, b api.DatabaseCopy) int { return cmp.Compare(b.Bytes, a.Bytes) })
	kept := slices.Concat(selectNewest(all, 1), selectNewest(r.Backups, 1), selectNewest(held, maxHeld),
		selectRecent(selectKind(r.Backups, api.BackupNightly)), selectRecent(unproven),
		selectNewest(manual, keptManual), selectFirsts(manual, formatDay, keptDays+1),
		selectNewest(selectKind(week, api.BackupRepair), keptNewest))
	isExpired := func(c api.DatabaseCopy) bool {
		_, isKept := findCopy(kept, c.Name)
		return !isKept
	}
	r.Backups, r.Unproven = slices.DeleteFunc(r.Backups, isExpired), slices.DeleteFunc(r.Unproven, isExpired)
	return slices.DeleteFunc(all, func(c api.DatabaseCopy) bool { return !isExpired(c) })
}

// expireUnproven removes the older nightly backups that a server has and that are unproven, and returns them.
func (r *record) expireUnproven(node string) (expired []api.DatabaseCopy) {
	newest := findFirst(r.Unproven).Name
	r.Unproven = slices.DeleteFunc(r.Unproven, func(c api.DatabaseCopy) bool {
		isKept := c.Name == newest || c.Kind == api.BackupManual || c.HeldNights != 0
		isExpired := !isKept && slices.Contains(c.ListNodes(), node)
		if isExpired {
			expired = append(expired, c)
		}
		return isExpired
	})
	return expired
}

// editBackups calls edit for each backup, proven or not.
func (r *record) editBackups(edit func(*api.DatabaseCopy)) {
	for _, list := range [][]api.DatabaseCopy{r.Backups, r.Unproven} {
		for i := range list {
			edit(&list[i])
		}
	}
}

// addBackup lists a whole dump as unproven. If it has shrunk by half, the last one and the last proven one are held.
func (r *record) addBackup(c api.DatabaseCopy) {
	last, lastProven, least := r.findLastBackup(), findFirst(r.Backups), uint64(leastPostgresDump)
	if r.Engine == spec.Redis {
		least = leastRedisDump
	}
	c.Number, c.Reason = last.Number+1, proofIsOpen
	hasShrunk := last.Bytes >= least && c.Bytes <= last.Bytes/2
	if hasShrunk && c.Kind != api.BackupRepair { // after a restore, it is no finding
		c.ShrunkFrom = last.Name
	}
	r.editBackups(func(other *api.DatabaseCopy) {
		switch {
		case hasShrunk && (other.Name == last.Name || other.Name == lastProven.Name):
			other.HeldNights = heldNights
		case c.Kind == api.BackupNightly && other.HeldNights > 0:
			other.HeldNights--
		}
	})
	r.Unproven, r.Problem = slices.Insert(r.Unproven, 0, c), ""
}

// recordProof makes a backup a proven one, or records why it is not.
func (r *record) recordProof(name string, failure error) {
	i := slices.IndexFunc(r.Unproven, func(c api.DatabaseCopy) bool { return c.Name == name })
	if i < 0 {
		return
	}
	r.Unproven[i].Reason = fmt.Sprintf("%.400s", summarize(failure))
	if failure != nil {
		return
	}
	r.Backups = api.Database{Backups: r.Backups, Unproven: r.Unproven[i : i+1]}.ListBackups()
	r.Unproven = slices.Delete(r.Unproven, i, i+1)
}

func findFirst(copies []api.DatabaseCopy) api.DatabaseCopy {
	if len(copies) == 0 {
		return api.DatabaseCopy{}
	}
	return copies[0]
}

// findLastBackup returns the zero value if there is none.
func (r record) findLastBackup() api.DatabaseCopy { return findFirst(r.ListBackups()) }

// listSets returns the sets whose cluster's ID ends with suffix. Those with a date in the future come last.
func listSets(objects []string, suffix string, now time.Time) (complete, incomplete []api.DatabaseCopy) {
	isComplete := make(map[string]bool)
	for _, object := range objects {
		isComplete[path.Dir(object)] = isComplete[path.Dir(object)] || strings.HasSuffix(object, completeObject)
	}
	names := slices.Sorted(maps.Keys(isComplete))
	for _, wantsFuture := range []bool{false, true} {
		for _, name := range slices.Backward(names) {
			at, err := time.Parse(api.SetPrefix+nameFormat, name[:max(strings.LastIndex(name, "-"), 0)])
			switch {
			case err != nil || !strings.HasSuffix(name, suffix) || isInFuture(at, now) != wantsFuture:
			case isComplete[name]:
				complete = append(complete, api.DatabaseCopy{Name: name, Time: at})
			default:
				incomplete = append(incomplete, api.DatabaseCopy{Name: name, Time: at})
			}
		}
	}
	return complete, incomplete
}

func isInFuture(t, now time.Time) bool { return t.After(now.Add(time.Hour)) }

// listExpiredObjects lets no set displace a more complete one. It spares the sets in needed, and those from the future, because this clock
// may be the wrong one. Markers come first.
func listExpiredObjects(objects []string, cluster string, needed map[string]bool, now time.Time) (expired []string) {
	complete, incomplete := listSets(objects, "-"+cluster, now)
	isFuture := func(set api.DatabaseCopy) bool { return isInFuture(set.Time, now) }
	complete, incomplete = slices.DeleteFunc(complete, isFuture), slices.DeleteFunc(incomplete, isFuture)
	kept := slices.Concat(selectRecent(complete), selectFirsts(complete, formatWeek, keptWeeks),
		selectFirsts(complete, formatMonth, keptMonths))
	days := selectFirsts(complete, formatDay, keptDays)
	for _, hasSnapshot := range []bool{true, false} {
		kept = append(kept, selectRecent(slices.DeleteFunc(slices.Clone(incomplete), func(set api.DatabaseCopy) bool {
			isOutdated := len(days) == keptDays && set.Time.Before(days[keptDays-1].Time)
			return isOutdated || slices.Contains(objects, set.Name+snapshotObject) != hasSnapshot
		}))...)
	}
	for _, object := range objects {
		set := path.Dir(object)
		_, isOwn := findCopy(slices.Concat(complete, incomplete), set)
		_, isKept := findCopy(kept, set)
		switch {
		case !isOwn || isKept || needed[set]:
		case strings.HasSuffix(object, completeObject):
			expired = slices.Insert(expired, 0, object)
		default:
			expired = append(expired, object)
		}
	}
	return expired
}
