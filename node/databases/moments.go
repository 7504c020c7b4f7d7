package databases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"meshnode/node/copies"
	"meshnode/node/databases/archive"
	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// This file reads the archive: which moments it has, and the dump of one.

// archiveListTimeout keeps a bucket that is down from holding up db list.
const archiveListTimeout = 8 * time.Second

// asTenant allows for the record of a snapshot, after which the database may have moved.
func (m *records) asTenant(r record) archive.Tenant {
	return archive.Tenant{Name: r.Name, Arrivals: r.listArrivals(), MayHaveMore: r.Cluster != m.config.State().ID}
}

// readLogs leaves out what cannot be read, and returns the first reason too.
func readLogs(ctx context.Context, listing copies.Listing) (logs []archive.Log, err error) {
	err = listing.Err()
	for _, l := range archive.ListLogs(listing) {
		var failure error
		l.History, failure = readHistory(ctx, listing, l.HistoryFile)
		if failure == nil {
			logs = append(logs, l)
		}
		err = cmp.Or(err, failure)
	}
	return logs, err
}

func readHistory(ctx context.Context, listing copies.Listing, file archive.HistoryFile) (archive.History, error) {
	if file.Name == "" {
		return archive.History{}, nil
	}
	var text strings.Builder
	err := listing.Get(ctx, file.Object, &text)
	if err != nil {
		return archive.History{}, fmt.Errorf("%s on %s: %w", file.Name, file.Place, err)
	}
	return archive.ParseHistory(file.Timeline, text.String())
}

// surveyBucket lists the folder of the database's cluster, and that of the cluster from which it was restored.
func (m *backups) surveyBucket(ctx context.Context, j job, r record) copies.Listing {
	access := api.BucketAccess{URL: j.Bucket, FormerKey: j.FormerKey, Cluster: r.Cluster}
	listing := m.openPlaces(access).SurveyBucket(ctx, archive.Folder)
	if r.Origin == "" {
		return listing
	}
	access.Cluster = r.Origin
	for _, c := range m.openPlaces(access).SurveyBucket(ctx, archive.Folder) {
		c.Name += " of the former cluster"
		listing = append(listing, c)
	}
	return listing
}

// listArchives returns what can be restored of each PostgreSQL database.
func (m *backups) listArchives(ctx context.Context, _ api.Request, _ api.None) (map[string]api.Archive, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*archiveListTimeout)
	defer cancel()
	archives := make(map[string]api.Archive)
	byClusters := make(map[[2]string][]record)
	for _, r := range m.listBackedUp() {
		if r.Engine == spec.Postgres && !r.isIncomplete() {
			clusters := [2]string{r.Cluster, r.Origin}
			byClusters[clusters] = append(byClusters[clusters], r)
		}
	}
	for _, records := range byClusters {
		limited, cancel := context.WithTimeout(ctx, archiveListTimeout)
		listing := slices.Concat(m.places.SurveyServers(limited, archive.Folder), m.surveyBucket(limited, job{}, records[0]))
		cancel()
		logs, err := readLogs(ctx, listing)
		for _, r := range records {
			archives[r.App] = m.describeArchive(r, logs, err)
		}
	}
	return archives, nil
}

func (m *backups) describeArchive(r record, logs []archive.Log, unread error) api.Archive {
	shown := api.Archive{Spans: []api.Span{}, Places: []string{}, Unread: summarize(unread)}
	if r.Proof.Problem == "" {
		shown.Proven = r.Proof.Time
	}
	stays := archive.ListStays(logs, m.asTenant(r))
	for _, s := range archive.ListSpans(stays) {
		until := min(s.Until, m.now().Unix())
		if s.From <= until {
			shown.Spans = append(shown.Spans, api.Span{From: time.Unix(s.From, 0).UTC(), Until: time.Unix(until, 0).UTC()})
		}
	}
	if len(stays) > 0 {
		shown.Places = stays[0].Log.ListPlacesWith(stays[0].Until - int64(behindTime.Seconds()))
	}
	return shown
}

// findSubject returns the database whose archive a request means.
func (m *backups) findSubject(j job) (record, error) {
	if j.Engine != spec.Postgres {
		return record{}, api.Errorf(api.CodeInvalid, "name a backup from: meshnode db list", "only PostgreSQL can be restored to a moment")
	}
	return m.findRecord(spec.DatabaseID{Project: cmp.Or(j.Of, j.Project), Engine: j.Engine})
}

// findMoment checks that the archive has a moment. Without one, it returns the last.
func (m *backups) findMoment(ctx context.Context, j job) (result api.DatabaseResult, _ error) {
	r, err := m.findSubject(j)
	if err != nil {
		return result, err
	}
	if m.hasServer(r) {
		_ = m.runAt(ctx, r.Node, peerSync, j.withStreams(nil, io.Discard)) // the moment may be there all the same
	}
	result.Database, result.Moment = r.Database, j.At
	listing := m.places.SurveyServers(ctx, archive.Folder)
	if !j.At.IsZero() && len(m.planRecoveries(ctx, listing, r, j.At)) > 0 {
		return result, nil
	}
	listing = append(listing, m.surveyBucket(ctx, j, r)...)
	logs, unread := readLogs(ctx, listing)
	shown := m.describeArchive(r, logs, unread)
	result.Archive = &shown
	if j.At.IsZero() && len(shown.Spans) > 0 {
		result.Moment = shown.Spans[len(shown.Spans)-1].Until
	}
	if len(m.planRecoveries(ctx, listing, r, result.Moment)) == 0 {
		return result, missingMomentError(r, j.At, shown)
	}
	return result, nil
}

// missingMomentError names the nearest moment, in the zone of the request.
func missingMomentError(r record, at time.Time, shown api.Archive) error {
	message := fmt.Sprintf("the archive of %s does not have that moment", r.App)
	if shown.Unread != "" {
		message += ", as far as it is known: " + shown.Unread
	}
	if len(shown.Spans) == 0 {
		return api.Errorf(api.CodeNotFound, "restore a backup from: meshnode db list", "%s", message)
	}
	nearest := shown.Spans[0].From
	for _, s := range shown.Spans {
		if s.Until.Before(at) {
			nearest = s.Until
		}
	}
	return api.Errorf(api.CodeNotFound, fmt.Sprintf("the nearest is -at %s; for all, and the backups: meshnode db list",
		nearest.In(at.Location()).Format(time.RFC3339)), "%s", message)
}

// planRecoveries returns the ways to a moment with the places of a listing.
func (m *backups) planRecoveries(ctx context.Context, listing copies.Listing, r record, at time.Time) (ways []engine.Recovery) {
	logs, _ := readLogs(ctx, listing) // the refusal names what cannot be read
	for _, stay := range archive.ListStays(logs, m.asTenant(r)) {
		if at.Unix() < stay.From || at.Unix() > stay.Until {
			continue
		}
		plan, isFound := stay.Log.Plan(at.Unix())
		if isFound {
			ways = append(ways, engine.Recovery{Plan: plan, Get: listing.Get})
		}
	}
	return ways
}

// listRecoveries asks the bucket only if the servers do not have the moment, or if their copy fails.
func (m *backups) listRecoveries(ctx context.Context, j job, r record) iter.Seq[engine.Recovery] {
	return func(yield func(engine.Recovery) bool) {
		var servers copies.Listing
		if j.Kind != proofOfBucket {
			servers = m.places.SurveyServers(ctx, archive.Folder)
		}
		ways := m.planRecoveries(ctx, servers, r, j.At)
		for _, way := range ways {
			if !yield(way) {
				return
			}
		}
		if j.Kind == proofOfServers {
			return
		}
		bucket := m.surveyBucket(ctx, j, r)
		more := m.planRecoveries(ctx, bucket, r, j.At)
		if len(ways)+len(more) == 0 { // each may have what the other lacks
			more = m.planRecoveries(ctx, slices.Concat(servers, bucket), r, j.At)
		}
		for _, way := range more {
			if !yield(way) {
				return
			}
		}
	}
}

// dumpMomentHere recovers a scratch instance on this server. It tries the next way as long as none has written anything.
func (m *backups) dumpMomentHere(ctx context.Context, j job) (none api.DatabaseResult, _ error) {
	r, err := m.findSubject(j)
	if err != nil {
		return none, err
	}
	err = m.makeFolder()
	if err != nil {
		return none, err
	}
	err = m.recovering.Acquire(ctx, 1)
	if err != nil {
		return none, err
	}
	defer m.recovering.Release(1)
	var first error
	counter := newJob(r.DatabaseID, io.Discard).newProgress("")
	for way := range m.listRecoveries(ctx, j, r) {
		way.OnStart = func() { j.report("%s replays the archive of %s from %s", m.self, r.App, formatSecond(way.Base.Time)) }
		err = m.runWithRoom(ctx, func(ctx context.Context) error {
			return m.engines.DumpMoment(ctx, way, r.DatabaseResult, io.MultiWriter(counter, j.Out))
		})
		if err == nil || counter.bytes > 0 {
			return none, err
		}
		first = cmp.Or(first, err)
	}
	if first == nil {
		return none, api.Errorf(api.CodeUnavailable, "see: meshnode db list", "%s finds no archive with that moment", m.self)
	}
	if errors.Is(first, engine.ErrNotInstalled) {
		return none, api.Errorf(api.CodeNotFound, "", "on %s: %v", m.self, first)
	}
	return none, api.Errorf(api.CodeFailed, "", "the recovery on %s: %v", m.self, first)
}

// sourceOfMoment leaves the work to another server if one has the programs and the room, so that production is not slowed.
func (m *backups) sourceOfMoment(j job, r record) source {
	return func(ctx context.Context, to io.Writer) error {
		var first, last error
		counter := newJob(r.DatabaseID, io.Discard).newProgress("")
		for _, node := range slices.DeleteFunc(m.rankServers(r), func(node string) bool { return !m.canReach(node) }) {
			last = m.sourceAt(node, peerDumpMoment, j)(ctx, io.MultiWriter(counter, to))
			if last == nil || counter.bytes > 0 {
				return last
			}
			if api.CodeOf(last) != api.CodeNotFound {
				first = cmp.Or(first, last)
			}
		}
		return cmp.Or(first, last, errors.New("no server is up"))
	}
}
