package databases

import (
	"slices"
	"strings"
	"time"

	"meshnode/node/copies"
	"meshnode/node/databases/archive"
)

// This file has the archive's part of the model of 400 days.

// maxModelObjects leaves room for the logs that moves have ended, and for those with a date in the future.
const maxModelObjects = 700

// promisedMoment is one that both a server and the bucket have got.
type promisedMoment struct {
	time time.Time
	data string
}

// runArchive passes an afternoon: some WAL, the archivers' rounds, and the leader's.
func (m *model) runArchive() {
	home := m.findHome()
	m.runArchivers(20)
	if !home.isDown {
		home.instance.commit(archive.LSN(1+m.random.IntN(1<<20)) + 64)
	}
	m.now = m.now.Add(holderPatience)
	m.runArchivers(60)
	home.instance.checkpoint()
	err := m.findLeader().backups.tendArchive(m.t.Context())
	// The moments of a wrong clock are not promised, and those before it may be hidden.
	if m.now.Sub(firstNight().Add(time.Duration(m.day)*day)).Abs() > day {
		m.moments = nil
		return
	}
	m.runArchivers(20)
	m.moments = slices.DeleteFunc(m.moments, func(p promisedMoment) bool { return m.now.Sub(p.time) > copies.KeptDays*day })
	if !home.isDown && !m.isBucketDown {
		m.moments = append(m.moments, promisedMoment{m.now, home.data[""]})
		m.require(m.readRecord().Proof.Problem == "" || m.healAt+1 >= m.day, "the trial has failed: %v", err)
	}
	m.checkMoments()
	m.checkArchiveSize()
}

func (m *model) checkMoments() {
	if m.isBucketDown || len(m.moments) == 0 {
		return
	}
	for _, p := range []promisedMoment{m.moments[0], m.moments[m.random.IntN(len(m.moments))], m.moments[len(m.moments)-1]} {
		data, err := m.readMoment(p.time)
		m.require(err == nil && data == p.data, "the moment %v gives %q, not %q: %v", p.time, strings.TrimSpace(data),
			strings.TrimSpace(p.data), err)
		m.momentsRead++
	}
}

func (m *model) checkArchiveSize() {
	for _, c := range m.findLeader().backups.places.Survey(m.t.Context(), archive.Folder) {
		m.require(len(c.Objects) <= maxModelObjects, "%s has %d objects of the archive", c.Name, len(c.Objects))
	}
}
