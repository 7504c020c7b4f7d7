package supervisor

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"meshnode/node/workers/supervisor/keeper"
	"meshnode/node/workers/supervisor/policy"
)

// monitorRecord survives node restarts in the keeper (the parent process), so that no scheduled run is missed or repeated.
type monitorRecord struct {
	Due    map[string]policy.DueTime `json:"due,omitempty"`    // by app
	Rounds map[string]policy.Round   `json:"rounds,omitempty"` // by app
}

// monitorRecordKey is the name under which the keeper stores the monitorRecord. It must be the same in all meshnode versions.
const monitorRecordKey = "minder"

type appWatch struct {
	spec  *Spec
	files *policy.FileWatch // nil if the files cannot be watched
}

// FilterSchedules sets the function that says whose schedule is off at the moment. It must not block.
func (s *Supervisor) FilterSchedules(isOff func(app string) bool) { s.isScheduleOff.Store(&isOff) }

// beginRounds applies cron schedules and file watches. Both trigger a round: the replacement of all workers of an app, one at a time.
// Rounds are saved before they are acted on.
func (m *monitor) beginRounds(now time.Time) {
	running, patterns := m.sup.newestSpecsByApp(), make(map[string]string)
	isOff := m.sup.isScheduleOff.Load()
	for app, spec := range running {
		if spec.Restart.Cron != "" && (isOff == nil || !(*isOff)(app)) {
			patterns[app] = spec.Restart.Cron
		}
	}
	for _, app := range m.schedule.Check(patterns, now) {
		m.sup.reportSkippedRuns(app, m.saved.Due[app].Next)
		m.queue.BeginRound(app, policy.Round{Since: now, Reason: "its time has come: " + patterns[app], IsScheduled: true})
	}
	m.watchFiles(running)
	m.isRestored = false
	if rounds := m.queue.ListRounds(); !maps.Equal(rounds, m.saved.Rounds) || !maps.Equal(m.schedule.Due, m.saved.Due) {
		m.saved = monitorRecord{maps.Clone(m.schedule.Due), rounds}
		raw, err := json.Marshal(m.saved)
		if err = cmp.Or(err, m.sup.records.Hold(monitorRecordKey, raw)); err != nil {
			m.sup.log.Warn("cannot save state; a node restart may skip a scheduled run", "err", err)
		}
	}
}

func (m *monitor) restoreRecord(records []keeper.Kept) {
	m.isRestored = true
	for _, k := range records {
		if k.Name == monitorRecordKey && json.Unmarshal(k.Meta, &m.saved) == nil {
			maps.Copy(m.schedule.Due, m.saved.Due)
			for app, round := range m.saved.Rounds {
				m.queue.BeginRound(app, round)
			}
		}
	}
}

// watchFiles syncs the file watches with running. An app whose workers are all down stays watched: the next change may fix it.
func (m *monitor) watchFiles(running map[string]*Spec) {
	for app, w := range m.watches {
		if spec := running[app]; spec != w.spec &&
			(spec == nil || w.files == nil || !isSameWatch(spec, w.spec)) {
			if delete(m.watches, app); w.files != nil {
				w.files.Close()
			}
		}
	}
	for app, spec := range running {
		before := m.watches[app]
		if len(spec.Restart.Watch) == 0 || before.files != nil {
			continue
		}
		files, err := m.startWatch(spec) // again after a failure: a new server makes the app's user only for its first worker
		m.watches[app] = appWatch{spec, files}
		if err != nil && before.spec == nil {
			m.sup.log.Warn("files are not watched for now", "app", app, "err", err)
		}
	}
}

// startWatch watches an app's files. After a node restart it also catches up on changes since the oldest surviving worker started.
func (m *monitor) startWatch(spec *Spec) (*policy.FileWatch, error) {
	user, err := LookupRights(spec.Account)
	if err != nil {
		return nil, err
	}
	files, err := policy.WatchFiles(policy.WatchOptions{Dir: spec.Dir, Paths: spec.Restart.Watch, Ignored: spec.Restart.IgnoreWatch,
		Delay: spec.Restart.WatchDelay, User: user, Log: m.sup.log.With("app", spec.App),
		OnChange: func(r policy.Round) { m.queue.BeginRound(spec.App, r) }, OnUnwatched: func() { m.sup.meter.count(metricUnwatched, 1) }})
	var starts []time.Time
	for _, sl := range m.sup.listSlots(spec.App) {
		if p := sl.latest.Load(); p != nil && p.Adopted {
			starts = append(starts, p.started)
		}
	}
	if err == nil && m.isRestored && len(starts) > 0 {
		files.CatchUp(slices.MinFunc(starts, time.Time.Compare))
	}
	return files, err
}

func isSameWatch(a, b *Spec) bool {
	return slices.Equal(a.Restart.Watch, b.Restart.Watch) && slices.Equal(a.Restart.IgnoreWatch, b.Restart.IgnoreWatch) &&
		a.Restart.WatchDelay == b.Restart.WatchDelay && a.Dir == b.Dir
}
