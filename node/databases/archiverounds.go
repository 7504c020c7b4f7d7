package databases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"meshnode/node/copies"
	"meshnode/node/databases/archive"
	"meshnode/store/spec"
)

// This file has what the leader does for the archive: it prunes it, and tries it.

// Values of api.DatabaseRequest.Kind that confine a recovery to one kind of place.
const (
	proofOfServers = "trial-of-servers"
	proofOfBucket  = "trial-of-bucket"
)

// proofDistance puts a test restore's moment before the end of the WAL, so that the recovery has to stop by itself.
const proofDistance = 30

// proof is the stored JSON of the last attempt to restore a moment.
type proof struct {
	Time    time.Time `json:"time"`
	Problem string    `json:"problem,omitempty"`
}

// tendArchive is due each hour.
func (m *backups) tendArchive(ctx context.Context) error {
	return errors.Join(m.correctArrivals(ctx), m.pruneArchive(ctx), m.tryArchives(ctx, io.Discard, func(r record) bool {
		return r.Proof.Problem != "" || isBeforeNight(cmp.Or(r.Proof.Time, r.Created), m.now())
	}))
}

// correctArrivals undoes what a clock that was ahead has recorded. No moment of that database could be restored until then.
func (m *backups) correctArrivals(ctx context.Context) (err error) {
	for _, r := range m.listBackedUp() {
		if !isInFuture(time.Unix(r.findLastArrival(), 0), m.now()) {
			continue
		}
		_, failure := m.updateRecord(ctx, r, func(current *record) error {
			current.addArrival(m.now())
			return nil
		})
		err = errors.Join(err, failure)
	}
	return err
}

// pruneArchive passes over what cannot be read. That only ever keeps more.
func (m *backups) pruneArchive(ctx context.Context) error {
	err := m.config.CatchUp(ctx)
	if err != nil {
		return err
	}
	listing := m.places.Survey(ctx, archive.Folder)
	logs, _ := readLogs(ctx, listing)
	expiry, err := listing.PlanExpiry(ctx, m.now())
	lastDumps := make(map[string]int64)
	for _, r := range m.listBackedUp() {
		lastDumps[r.Name] = findFirst(r.Backups).Time.Unix()
	}
	return errors.Join(err, listing.Remove(ctx, archive.ListExpired(logs, expiry, lastDumps)))
}

// tryArchives recovers each instance once, for the first of its databases that is due, and notes the result for all.
func (m *backups) tryArchives(ctx context.Context, progress io.Writer, isDue func(record) bool) (err error) {
	tried := make(map[string]proof)
	for _, r := range m.listBackedUp() {
		if r.Engine != spec.Postgres || !m.hasServer(r) {
			continue
		}
		if !isDue(r) || !m.servers.isUp(r.Node) {
			continue
		}
		result, isTried := tried[r.Node]
		if !isTried {
			failure := m.tryArchive(ctx, newJob(r.DatabaseID, progress), r)
			if ctx.Err() != nil {
				continue
			}
			result = proof{Time: m.now().UTC(), Problem: summarize(failure)}
			tried[r.Node] = result
			err = errors.Join(err, failure)
		}
		_, saveErr := m.updateRecord(ctx, r, func(current *record) error {
			current.Proof = result
			return nil
		})
		err = errors.Join(err, saveErr)
	}
	return err
}

// tryArchive reads the bucket only on Sundays and after a failure, because providers charge for it.
func (m *backups) tryArchive(ctx context.Context, j job, r record) error {
	ctx, cancel := context.WithTimeoutCause(ctx, backupTimeout, errBackupTimeout)
	defer cancel()
	err := m.runAt(ctx, r.Node, peerSync, j)
	if err != nil {
		return err
	}
	j.Kind = proofOfServers
	err = m.tryMoment(ctx, j, r, m.places.SurveyServers(ctx, archive.Folder))
	triesBucket := m.hasBucket() && (m.now().Weekday() == time.Sunday || r.Proof.Problem != "")
	if err != nil || !triesBucket {
		return err
	}
	j.Kind = proofOfBucket
	err = m.tryMoment(ctx, j, r, m.places.SurveyBucket(ctx, archive.Folder))
	if err != nil {
		return fmt.Errorf("from the bucket: %s", summarize(err))
	}
	return nil
}

// tryMoment reads every row, so PostgreSQL checks the sums of their pages.
func (m *backups) tryMoment(ctx context.Context, j job, r record, listing copies.Listing) error {
	logs, unread := readLogs(ctx, listing)
	stays := archive.ListStays(logs, m.asTenant(r))
	if len(stays) == 0 {
		return cmp.Or(unread, errors.New("its archive has no moment yet"))
	}
	if m.now().Sub(time.Unix(stays[0].Until, 0)) > time.Hour {
		return cmp.Or(unread, errors.New("its archive ends at "+formatSecond(stays[0].Until)))
	}
	j.At = time.Unix(max(stays[0].Until-proofDistance, stays[0].From), 0)
	err := m.sourceOfMoment(j, r)(ctx, io.Discard)
	if err == nil {
		j.report("%s: a trial has restored the moment %s", r.App, formatSecond(j.At.Unix()))
	}
	return err
}
