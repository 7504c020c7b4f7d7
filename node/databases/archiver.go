package databases

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/copies"
	"meshnode/node/databases/archive"
	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const (
	archiveInterval = 5 * time.Second
	// syncTimeout is how long a command waits for the archive. It then goes on without it.
	syncTimeout = 10 * time.Second
	// Gaps are looked for this often, and soon after a base backup, which ends one.
	gapInterval = 10 * time.Minute
)

// archiver sends the WAL and base backups of this server's PostgreSQL to a second server, and to the bucket.
type archiver struct {
	*records
	backups *backups
	streams []*stream
	// guests counts the operations that are about to bring a database here, or to take one away.
	guests atomic.Int32

	mu          sync.Mutex // guards the fields below
	incarnation string     // of the instance, for which logID holds
	logID       archive.LogID
	lastGuest   time.Time
	gaps        map[string]archive.Span // the last, by the database's service
	gapsFound   time.Time
}

func newArchiver(b *backups) *archiver {
	a := &archiver{records: b.records, backups: b}
	a.streams = []*stream{newStream(a, false), newStream(a, true)}
	return a
}

// run keeps base backups apart from the WAL, which must not wait for them.
func (a *archiver) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	repeat := func(do func()) {
		wg.Go(func() {
			for tick.Sleep(ctx, tick.Until(archiveInterval)) {
				do()
			}
		})
	}
	for _, s := range a.streams {
		repeat(func() { s.ship(ctx, false) })
		repeat(func() { s.renewBase(ctx) })
	}
	repeat(func() { a.findGaps(ctx) })
}

// sync returns once both places have all that was written, or after syncTimeout.
func (a *archiver) sync(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, s := range a.streams {
		wg.Go(func() {
			s.ship(ctx, true)
			s.beginArchive(ctx)
		})
	}
}

func (a *archiver) syncHere(ctx context.Context, _ job) (none api.DatabaseResult, _ error) {
	a.sync(ctx)
	return none, nil
}

// around adapts a change that brings a database here or takes it away, so that the archives of both instances meet without a gap.
func (a *archiver) around(do func(context.Context, job, record) error) func(context.Context, job, record) error {
	return func(ctx context.Context, j job, r record) error {
		if r.Engine != spec.Postgres {
			return do(ctx, j, r)
		}
		a.guests.Add(1)
		defer a.dismissGuest()
		if !a.isHere(r) {
			a.sync(ctx)
		}
		return do(ctx, j, r)
	}
}

func (a *archiver) dismissGuest() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastGuest = a.now()
	a.guests.Add(-1)
}

// listTenants returns the databases that this server's PostgreSQL serves.
func (a *archiver) listTenants() []record {
	return slices.DeleteFunc(a.listBackedUp(), func(r record) bool { return r.Engine != spec.Postgres || !a.isHere(r) })
}

// isNeeded lasts a little beyond a move, whose end the old instance's archive must reach.
func (a *archiver) isNeeded() bool {
	a.mu.Lock()
	hadGuest := a.now().Sub(a.lastGuest).Abs() < 3*pieceInterval
	a.mu.Unlock()
	return hadGuest || a.guests.Load() > 0 || len(a.listTenants()) > 0
}

// nameIncarnation changes whenever the instance may have gone back in its WAL, or aside.
func nameIncarnation(state engine.InstanceState) string {
	return fmt.Sprint(state.System, state.Started.UnixMicro(), state.History.Timeline())
}

// findLog returns the log that the instance writes, or else the newest that it may continue. It is empty if there is none.
func (a *archiver) findLog(listing copies.Listing, state engine.InstanceState) (log archive.Log, isSettled bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	isSettled = a.incarnation == nameIncarnation(state)
	if isSettled {
		log.ID = a.logID
	}
	for _, l := range archive.ListLogs(listing) {
		isOwn := l.ID.System == state.System && l.ID.Version == state.Version
		if l.ID == log.ID || (isOwn && !isSettled) {
			log = l
		}
	}
	log.History = state.History
	return log, isSettled
}

// settleLog decides, once for each incarnation, whether a log goes on. Otherwise it begins a new one.
func (a *archiver) settleLog(state engine.InstanceState, found archive.LogID, continues bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	isReplaced := a.logID == found && !continues
	if a.incarnation == nameIncarnation(state) && !isReplaced { // the other stream was faster
		return
	}
	a.incarnation, a.logID = nameIncarnation(state), found
	if !continues {
		a.logID = archive.LogID{Begun: max(a.now().Unix(), found.Begun+1), Version: state.Version, System: state.System}
	}
}

func (a *archiver) isCurrent(state engine.InstanceState, id archive.LogID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.incarnation == nameIncarnation(state) && a.logID == id
}

// errDiverged means that a log has WAL which the instance has not written, as after its disk was set back.
var errDiverged = errors.New("the instance does not continue its archive")

// verifyEnd compares the last bytes of a log with the instance's. It returns the position after them.
func (a *archiver) verifyEnd(ctx context.Context, state engine.InstanceState, log archive.Log) (archive.LSN, error) {
	end, last := log.FindEnd(state.History)
	if log.HasOtherTimeline(state.History) || end > state.End {
		return 0, errDiverged
	}
	if end == 0 {
		return 0, engine.ErrRecycled
	}
	isForked := end < last.End // the former primary got further than its successor
	from := last.TailStart()
	if isForked {
		from = end - 1
	}
	tail, err := a.engines.OpenInstance().ReadWAL(ctx, state.History, from, end)
	if err != nil {
		return 0, err
	}
	if !isForked && crc32.ChecksumIEEE(tail) != last.Tail {
		return 0, errDiverged
	}
	return end, nil
}

// findGaps keeps what it knows while a place cannot be read, since that may have the missing part.
func (a *archiver) findGaps(ctx context.Context) {
	a.mu.Lock()
	isDue := a.now().Sub(a.gapsFound).Abs() >= gapInterval
	if isDue {
		a.gapsFound = a.now()
	}
	a.mu.Unlock()
	if !isDue || len(a.listTenants()) == 0 {
		return
	}
	logs, err := readLogs(ctx, a.backups.places.Survey(ctx, archive.Folder))
	if err != nil {
		return
	}
	gaps := make(map[string]archive.Span)
	for _, r := range a.listTenants() {
		gaps[r.App] = archive.FindLastGap(archive.ListSpans(archive.ListStays(logs, a.asTenant(r))))
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.gaps = gaps
}

// expectGap has gaps looked for once the next piece is stored.
func (a *archiver) expectGap() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.gapsFound = a.now().Add(pieceInterval + archiveInterval - gapInterval)
}

func formatSecond(second int64) string {
	return time.Unix(second, 0).UTC().Format(time.DateTime) + " UTC"
}

func (a *archiver) listFindings() (found []api.Warning) {
	for _, s := range a.streams {
		found = append(found, s.listFindings()...)
	}
	tenants := a.listTenants()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range tenants {
		gap := a.gaps[r.App]
		if gap.Until > a.now().AddDate(0, 0, -copies.KeptDays).Unix() {
			found = append(found, findings.ArchiveGap.New(findings.App(r.App), formatSecond(gap.From), formatSecond(gap.Until)))
		}
	}
	return found
}
