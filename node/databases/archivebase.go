package databases

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"meshnode/node/copies"
	"meshnode/node/databases/archive"
)

const (
	// A base backup that has failed is repeated after baseRetry, and so that it takes no more than a tenth of the time.
	baseRetry      = time.Minute
	baseRetryShare = 10
)

// renewBase takes a base backup if the place needs one.
func (s *stream) renewBase(ctx context.Context) {
	if s.basing.Acquire(ctx, 1) != nil {
		return
	}
	defer s.basing.Release(1)
	t, begun := s.getTarget(), s.archiver.now()
	if !s.isBaseDue(t, begun) {
		return
	}
	err := s.sendBase(ctx, t)
	if ctx.Err() != nil || s.shipping.Acquire(ctx, 1) != nil {
		return
	}
	if copies.IsFull(err) && !s.isAtHome {
		s.choice.Report(err, begun)
	}
	now := s.archiver.now()
	s.mu.Lock()
	s.target.surveyed = time.Time{} // the next survey finds the backup
	s.baseIssue.note(err, now)
	if err != nil {
		s.nextBase = now.Add(max(baseRetry, baseRetryShare*now.Sub(begun)))
	}
	s.mu.Unlock()
	s.shipping.Release(1)
	s.ship(ctx, true)
	s.archiver.expectGap()
}

// beginArchive takes the first base backup of a new instance at once, so that its first database misses no second.
func (s *stream) beginArchive(ctx context.Context) {
	if len(s.archiver.listTenants()) == 0 {
		s.renewBase(ctx)
	}
}

func (s *stream) isBaseDue(t target, now time.Time) bool {
	s.mu.Lock()
	wait := s.nextBase.Sub(now)
	s.mu.Unlock()
	isPaused := wait > 0 && wait < baseRetryShare*backupTimeout // longer only if the clock was set back
	if t.surveyed.IsZero() || isPaused {
		return false
	}
	if t.log.NeedsBase(now.Unix()) {
		return true
	}
	// A new base gets past a damaged object. It does not help against other causes, so it is taken once a day.
	base, _ := t.log.FindCurrentBase()
	return slices.ContainsFunc(s.archiver.listTenants(), func(r record) bool {
		return r.Proof.Problem != "" && r.Proof.Time.Sub(time.Unix(base.Time, 0)) > 20*time.Hour
	})
}

func (s *stream) sendBase(ctx context.Context, t target) error {
	ctx, cancel := context.WithTimeoutCause(ctx, backupTimeout, errBackupTimeout)
	defer cancel()
	instance := s.archiver.engines.OpenInstance()
	state, err := instance.Inspect(ctx)
	if err != nil {
		return err
	}
	// The backup's checkpoint is later than this.
	base := archive.Base{Timeline: state.History.Timeline(), Start: state.End.SegmentStart()}
	counter := newJob(postgresInstance().DatabaseID, io.Discard).newProgress("")
	err = t.Put(ctx, t.log.ID.Folder()+base.TarName(), s.measureTenants(ctx), func(ctx context.Context, to io.Writer) error {
		packer := newPacker(to)
		err := instance.WriteBase(ctx, state, io.MultiWriter(packer, counter))
		if err != nil {
			return fmt.Errorf("pg_basebackup: %w", err)
		}
		return packer.Close()
	})
	if err != nil {
		return err
	}
	second, end, err := s.mark(ctx, t.log.ID)
	if err != nil {
		return err
	}
	base.End, base.Time, base.Bytes = end, second+1, counter.bytes
	return t.PutBytes(ctx, t.log.ID.Folder()+base.Name(), nil)
}

// measureTenants returns the size of the databases, from which a bucket chooses the size of its parts.
func (s *stream) measureTenants(ctx context.Context) (bytes uint64) {
	for _, r := range s.archiver.listTenants() {
		usage, _ := s.archiver.open(r).Inspect(ctx) // the backup reports an instance that is down
		bytes += usage.Bytes * uint64(1+len(r.Former))
	}
	return bytes
}
