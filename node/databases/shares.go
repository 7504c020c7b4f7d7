package databases

import (
	"cmp"
	"context"
	"slices"

	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

// The projects on a server share its PostgreSQL. This file keeps one from using up what the others need.

// A disk counts as nearly full below a tenth of its size, within these limits.
const minLowDisk, maxLowDisk = 2 * diskReserve, 10 << 30

// share is what one database uses of its instance.
type share struct {
	record
	engine.Usage
	isStage bool
}

func (s share) size() uint64 { return s.Usage.Bytes }

func isLowDisk(free, total uint64) bool {
	return total > 0 && free < min(max(total/10, minLowDisk), maxLowDisk)
}

// shareInstance renews the limits of the databases in this server's PostgreSQL, and returns those that answer.
func (m *instances) shareInstance(ctx context.Context) []share {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	var shares []share
	for _, r := range m.listRecords() {
		if r.Engine == spec.Postgres && m.isHere(r) {
			shares = append(shares, share{r, m.inspect(ctx, r), m.findStage(r) != ""})
		}
	}
	shares = slices.DeleteFunc(shares, func(s share) bool { return s.MaxConnections == 0 || s.IsStandby })
	free, total, _ := measureDisk(postgresInstance().Folder()) // zeros leave the limits on the disk as they are
	culprit := m.disk.findCulprit(shares, free, m.now())
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	for i, s := range shares {
		want := planLimits(s, shares, free, total)
		staysReadOnly := s.IsReadOnly && len(shares) > 1 && !hasRoomForReserve(free, total)
		want.IsReadOnly = s.Name == culprit || staysReadOnly
		if want == s.Limits {
			continue
		}
		err := m.open(s.record).SetLimits(ctx, want)
		if err != nil {
			m.opts.Logger.Debug("cannot limit a database yet", "app", s.App, "err", err)
			continue
		}
		shares[i].Limits = want
	}
	return shares
}

// planLimits lets a database have all connections but those that the others use, and a few to spare. A stage also leaves each as many
// again, for a deploy, up to an equal share. A session may put half of the free disk into temporary files. It keeps that limit for life,
// so a dip of the free space must not make it tiny.
func planLimits(own share, all []share, free, total uint64) engine.Limits {
	const forOperators, step = 5, 5
	if len(all) == 1 {
		return engine.Limits{ConnectionLimit: engine.NoLimit}
	}
	want := engine.Limits{TempMiB: own.TempMiB}
	temp := max(free/2, total/20) >> 20
	if temp > 0 && (own.TempMiB < temp/2 || own.TempMiB > temp+temp/2) { // each change is a write
		want.TempMiB = temp
	}
	usable := int(own.MaxConnections) - forOperators
	equal, needed := usable/len(all), 0
	for _, other := range all {
		used := int(other.OwnConnections)
		switch {
		case other.Name == own.Name:
		case own.isStage:
			needed += max(used, min(2*used, equal))
		default:
			needed += used
		}
	}
	want.ConnectionLimit = max((usable-needed-usable/10)/step*step, equal, int(own.OwnConnections), 1)
	if own.Preview != "" {
		want.ConnectionLimit = limitPreview(want.ConnectionLimit, usable, all)
	}
	return want
}

func isNearLimit(used, limit uint64) bool { return limit > 0 && used >= limit/5*4 }

// judgeShare returns the findings of one database among all of its instance.
func judgeShare(own share, all []share, free, total uint64) (found []api.Warning) {
	about, restore := findings.App(own.App, own.Node), api.FormatDatabaseCommand("restore", own.DatabaseID)
	largest := slices.MaxFunc(all, func(a, b share) int { return cmp.Compare(a.size(), b.size()) })
	busiest := slices.MaxFunc(all, func(a, b share) int { return cmp.Compare(a.OwnConnections, b.OwnConnections) })
	if own.IsReadOnly {
		found = append(found, findings.DatabaseReadOnly.New(about, formatBytes(roomFactor*sizeReserve(total))))
	}
	if isLowDisk(free, total) {
		found = append(found, findings.DatabaseDisk.New(about, formatBytes(free), largest.App, restore))
	}
	used, limit := own.Connections, own.MaxConnections
	if own.ConnectionLimit > 0 && !isNearLimit(used, limit) {
		used, limit = own.OwnConnections, uint64(own.ConnectionLimit)
	}
	if isNearLimit(used, limit) {
		found = append(found, findings.DatabaseConnections.New(about, used, limit, busiest.App,
			api.FormatDatabaseCommand("create", own.DatabaseID), 2*own.MaxConnections))
	}
	if isNearLimit(own.size(), own.MaxBytes) {
		found = append(found, findings.DatabaseMemory.New(about, formatBytes(own.size()), formatBytes(own.MaxBytes),
			own.Folder(), own.Unit()))
	}
	if own.IsOutdated {
		found = append(found, findings.DatabaseOutdated.New(about, own.Unit()))
	}
	return found
}
