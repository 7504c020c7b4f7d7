package databases

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/semaphore"

	"meshnode/node/copies"
	"meshnode/node/databases/archive"
	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

const (
	// pieceInterval leaves time for one failed attempt within the minute that a lost disk may cost.
	pieceInterval = 20 * time.Second
	pieceTimeout  = 2 * time.Minute
	// behindTime without a piece is a finding.
	behindTime = 90 * time.Second
	// holderPatience outlasts a reboot of the server that has the archive.
	holderPatience = 3 * time.Minute
)

// stream fills one place with an instance's archive.
type stream struct {
	archiver  *archiver
	isOffSite bool
	slot      string
	packer    *zstd.Encoder
	basing    *semaphore.Weighted // held while a base backup is taken

	shipping *semaphore.Weighted // guards the next five fields
	choice   copies.Choice
	cursor   archive.Cursor
	held     archive.LSN // by the slot
	shipped  time.Time
	isAtHome bool // no other server takes the archive

	mu        sync.Mutex // guards the fields below
	target    target
	reached   time.Time // by the place; zero while there is nothing to archive
	problem   error     // of the last round
	baseIssue trouble
	nextBase  time.Time // after a failure
}

// target is where a stream stands. The zero value means that this has to be found out.
type target struct {
	copies.Place
	log      archive.Log // as far as the place has it
	state    engine.InstanceState
	surveyed time.Time
	login    string // changes with the bucket's address or the cluster key
	beside   error  // why the place is the instance's own server
}

// trouble is a failure that goes on. The zero value is none.
type trouble struct {
	since time.Time
	err   error
}

func (t *trouble) note(err error, now time.Time) {
	if err == nil {
		*t = trouble{}
		return
	}
	t.since, t.err = cmp.Or(t.since, now), err
}

func newStream(a *archiver, isOffSite bool) *stream {
	s := &stream{archiver: a, isOffSite: isOffSite, slot: "meshnode_server", packer: newPacker(nil), basing: semaphore.NewWeighted(1),
		shipping: semaphore.NewWeighted(1), choice: copies.Choice{Self: a.self, Patience: holderPatience}}
	if isOffSite {
		s.slot = "meshnode_bucket"
	}
	return s
}

func (s *stream) getTarget() target {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.target
}

func (s *stream) setTarget(t target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.target = t
}

// ship sends the WAL that is due, or with isUrgent all there is.
func (s *stream) ship(ctx context.Context, isUrgent bool) {
	if !s.archiver.engines.HasFolder(postgresInstance()) {
		s.pause()
		return
	}
	if s.shipping.Acquire(ctx, 1) != nil {
		return
	}
	defer s.shipping.Release(1)
	limited, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	state, err := s.archiver.engines.OpenInstance().Inspect(limited)
	if err != nil || state.IsStandby { // its service reports an instance that is down
		s.pause()
		return
	}
	isWanted := s.archiver.isNeeded() && (!s.isOffSite || s.archiver.backups.hasBucket())
	if !isWanted {
		s.release(limited, state)
		s.pause()
		return
	}
	s.mu.Lock()
	s.reached = cmp.Or(s.reached, s.archiver.now())
	s.mu.Unlock()
	err = s.send(ctx, state, isUrgent)
	if err != nil {
		s.setTarget(target{})
	}
	if ctx.Err() != nil { // the caller has given up, and the place may be well
		return
	}
	if !s.isAtHome {
		s.choice.Report(err, s.archiver.now())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.problem = err
	if err == nil {
		s.reached = s.shipped
	}
}

func (s *stream) pause() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.target, s.reached, s.problem, s.baseIssue = target{}, time.Time{}, nil, trouble{}
}

func (s *stream) release(ctx context.Context, state engine.InstanceState) {
	if slices.Contains(state.Slots, s.slot) {
		_ = s.archiver.engines.OpenInstance().Release(ctx, s.slot) // the next round tries again
	}
}

// hold keeps the WAL from a position on, within a limit that follows the free disk. 0 keeps what is held.
func (s *stream) hold(ctx context.Context, state engine.InstanceState, from archive.LSN) error {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if s.archiver.findReplicaSet().Has(s.archiver.self) { // each member keeps a fixed amount, and Patroni drops slots
		s.release(ctx, state)
		return nil
	}
	free, _, _ := measureDisk(postgresInstance().Folder()) // zero gives the least
	limit, present := archive.SizeHold(free), uint64(max(state.SlotLimitMiB, 0))
	isClose := present > limit/2 && present <= limit+limit/2 // each change is a line in PostgreSQL's log
	if isClose || state.HasOwnLimit || from > 0 {
		limit = 0
	}
	if from == 0 && limit == 0 && slices.Contains(state.Slots, s.slot) {
		return nil
	}
	return s.archiver.engines.OpenInstance().Hold(ctx, s.slot, from, limit)
}

func (s *stream) send(ctx context.Context, state engine.InstanceState, isUrgent bool) error {
	if state.Obstacle != "" {
		s.release(ctx, state)
		return errors.New(state.Obstacle)
	}
	// Without its slot, the archive works as long as it keeps up.
	holdErr := s.hold(ctx, state, 0)
	err := s.resume(ctx, state)
	if err != nil {
		return err
	}
	isDue := s.archiver.now().Sub(s.shipped).Abs() > pieceInterval-archiveInterval/2
	if !isUrgent && !isDue && state.End < s.cursor.Position+archive.SegmentSize {
		return nil
	}
	begun := s.archiver.now()
	err = s.sendNames(ctx, state)
	if err != nil {
		return err
	}
	until, end, err := s.mark(ctx, s.getTarget().log.ID)
	for err == nil && s.cursor.Position < end {
		err = s.sendPiece(ctx, state, until, end)
	}
	if err != nil {
		return errors.Join(err, holdErr)
	}
	s.shipped = begun
	return nil
}

// mark fails if the WAL up to the mark may have come from another incarnation, or may make a tablespace.
func (s *stream) mark(ctx context.Context, id archive.LogID) (until int64, end archive.LSN, err error) {
	ctx, cancel := context.WithTimeout(ctx, pieceInterval)
	defer cancel()
	instance := s.archiver.engines.OpenInstance()
	until, end, err = instance.Mark(ctx)
	if err != nil {
		return 0, 0, err
	}
	state, err := instance.Inspect(ctx)
	if err != nil {
		return 0, 0, err
	}
	if state.Obstacle != "" || !s.archiver.isCurrent(state, id) {
		return 0, 0, errors.New("PostgreSQL has changed meanwhile")
	}
	return until, end, nil
}

// sendNames stores what the pieces need to be understood: the timelines, and which databases the instance has.
func (s *stream) sendNames(ctx context.Context, state engine.InstanceState) error {
	ctx, cancel := context.WithTimeout(ctx, pieceTimeout)
	defer cancel()
	t := s.getTarget()
	if state.History.Timeline() > max(t.log.HistoryFile.Timeline, 1) {
		err := t.PutBytes(ctx, t.log.ID.Folder()+state.History.Name(), []byte(state.History.Text))
		if err != nil {
			return err
		}
		t.log.HistoryFile.Timeline = state.History.Timeline()
	}
	for _, r := range s.archiver.listTenants() {
		arrival := archive.Arrival{Database: r.Name, Time: r.findLastArrival()}
		if slices.Contains(t.log.Arrivals, arrival) || !slices.Contains(state.Databases, r.Name) {
			continue
		}
		err := t.PutBytes(ctx, t.log.ID.Folder()+arrival.Name(), nil)
		if err != nil {
			return err
		}
		t.log.Arrivals = append(slices.Clip(t.log.Arrivals), arrival)
	}
	s.setTarget(t)
	return nil
}

func (s *stream) sendPiece(ctx context.Context, state engine.InstanceState, until int64, end archive.LSN) error {
	ctx, cancel := context.WithTimeout(ctx, pieceTimeout)
	defer cancel()
	piece, next := s.cursor.Next(state.History, end, until)
	data, err := s.archiver.engines.OpenInstance().ReadWAL(ctx, state.History, piece.Start, piece.End)
	if err != nil {
		return err
	}
	t := s.getTarget()
	piece.Place, piece.Tail = t.Name, crc32.ChecksumIEEE(data[piece.TailStart()-piece.Start:])
	err = t.PutBytes(ctx, t.log.ID.Folder()+piece.Name(), s.packer.EncodeAll(data, nil))
	if err != nil {
		return err
	}
	t.log, s.cursor = t.log.WithPiece(piece), next
	s.setTarget(t)
	if piece.Start.SegmentStart() > s.held {
		s.held = piece.Start.SegmentStart()
		_ = s.hold(ctx, state, s.held) // the next segment tries again
	}
	return nil
}

// newPacker takes one core, and little memory between its calls.
func newPacker(to io.Writer) *zstd.Encoder {
	// The options are valid.
	packer, _ := zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	return packer
}

func (s *stream) listFindings() (found []api.Warning) {
	s.mu.Lock()
	defer s.mu.Unlock()
	about, place := findings.About{Nodes: []string{s.archiver.self}}, "a second server"
	if s.isOffSite {
		place = copies.BucketName
	}
	worst := s.baseIssue
	if !s.reached.IsZero() && s.archiver.now().Sub(s.reached) > behindTime {
		worst = trouble{s.reached, cmp.Or(s.problem, errors.New("the WAL is written faster than it is stored"))}
	}
	if worst.err != nil && s.archiver.now().Sub(worst.since) > behindTime {
		found = append(found, findings.ArchiveBehind.New(about, place, formatSecond(worst.since.Unix()), summarize(worst.err)))
	}
	if s.target.beside != nil && !errors.Is(s.target.beside, copies.ErrNoOtherServer) {
		found = append(found, findings.ArchiveBeside.New(about, summarize(s.target.beside)))
	}
	return found
}
