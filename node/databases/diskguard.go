package databases

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/databases/engine"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

// PostgreSQL neither runs nor starts on a full disk, and then nothing can be deleted. So a file holds some room back.
const (
	// reserveFile has a name that pg_basebackup and pg_rewind skip.
	reserveFile = "pgsql_tmp.meshnode-reserve"
	fullDisk    = 32 << 20 // two segments of the WAL
	// roomFactor is how many reserves must be free before the file is made.
	roomFactor = 3
	// growthPeriod is for how long, at least, a database's earlier size is remembered.
	growthPeriod = 15 * time.Minute
	leastGrowth  = 16 << 20
)

func sizeReserve(total uint64) uint64 { return min(max(total/20, 2*fullDisk), diskReserve) }

func hasRoomForReserve(free, total uint64) bool {
	return total > 0 && free >= roomFactor*sizeReserve(total)
}

// diskGuard finds the database that has filled a disk.
type diskGuard struct {
	wasFull atomic.Bool // and no culprit was looked for since

	mu           sync.Mutex        // guards the fields below, and the limits of the databases
	older, newer map[string]uint64 // sizes by database, and the free space under ""
	sampled      time.Time
}

// findCulprit returns, once after the disk was full, the name of the database that has grown most. A single one harms no other,
// and none is to blame unless it has taken a good part of the room. Its WAL may take more than its rows.
func (g *diskGuard) findCulprit(shares []share, free uint64, now time.Time) (name string) {
	if len(shares) == 0 { // PostgreSQL is down
		return ""
	}
	if now.Sub(g.sampled).Abs() > growthPeriod {
		g.older, g.newer, g.sampled = g.newer, make(map[string]uint64), now
	}
	g.newer[""] = cmp.Or(g.newer[""], free)
	formerFree := cmp.Or(g.older[""], g.newer[""])
	wasFull, most := g.wasFull.Swap(false), max(leastGrowth, (formerFree-min(free, formerFree))/4)
	for _, s := range shares {
		g.newer[s.Name] = cmp.Or(g.newer[s.Name], s.size())
		growth := s.size() - min(cmp.Or(g.older[s.Name], g.newer[s.Name]), s.size())
		if wasFull && len(shares) > 1 && growth >= most {
			name, most = s.Name, growth
		}
	}
	return name
}

// guardDisk gives the reserve up when the disk is full, and takes it again when there is room.
func (m *instances) guardDisk(ctx context.Context) {
	folder := postgresInstance().Folder()
	free, total, err := measureDisk(folder)
	switch path := filepath.Join(folder, reserveFile); {
	case err != nil:
	case free < fullDisk:
		m.disk.wasFull.Store(true)
		if os.Remove(path) == nil {
			m.opts.Logger.Warn("the disk of PostgreSQL is full, and gets its reserve", "path", folder)
		}
	case hasRoomForReserve(free, total) && !stat.MayExist(path):
		err = engine.ReserveRoom(path, sizeReserve(total))
	}
	if err != nil {
		m.opts.Logger.Debug("cannot reserve room for PostgreSQL", "err", err)
	}
	if m.disk.wasFull.Load() {
		m.shareInstance(ctx)
	}
}

// isDiskFull reports whether PostgreSQL's disk has had to give its reserve up, and has little more than that.
func isDiskFull() bool {
	folder := postgresInstance().Folder()
	free, total, err := measureDisk(folder)
	return err == nil && free < sizeReserve(total)+2*fullDisk && !stat.MayExist(filepath.Join(folder, reserveFile))
}

// checkStandbysRoom covers the servers that get a copy of all that is written here. One that does not answer is passed over.
func (m *instances) checkStandbysRoom(ctx context.Context) error {
	set := m.findReplicaSet()
	for _, node := range set.ListNodes() {
		if node == m.self || !set.Has(m.self) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, time.Second)
		err := m.runAt(limited, node, peerCheckRoom, newJob(spec.DatabaseID{}, io.Discard))
		cancel()
		if api.CodeOf(err) == api.CodeConflict {
			return errors.New(summarize(err))
		}
	}
	return nil
}

func (m *instances) checkRoomHere(context.Context, job) (none api.DatabaseResult, _ error) {
	err := m.checkRoom(postgresInstance().Folder())
	if err != nil {
		return none, api.Errorf(api.CodeConflict, "", "%v", err)
	}
	return none, nil
}

// checkMemberDisk is for each member of a replica set, because a standby's disk fills as the primary's does.
func (m *instances) checkMemberDisk() []api.Warning {
	free, total, _ := measureDisk(postgresInstance().Folder()) // Patroni's state shows a missing folder
	if !m.findReplicaSet().Has(m.self) || !isLowDisk(free, total) {
		return nil
	}
	return []api.Warning{findings.ReplicaDisk.New(findings.Subject(m.self), formatBytes(free))}
}
