package serves

import "time"

const (
	// replicaGrace outlasts a restart of the primary, and PostgreSQL's 15 s between two records of running transactions.
	replicaGrace  = 30 * time.Second
	maxReplicaLag = 5 * time.Minute
)

// replication is what a replica says of its primary. The zero value means that all is well, or that the check may not ask.
type replication struct {
	isDetached bool
	hasBacklog bool   // it has received changes that it has not applied
	position   string // of the last applied change, if the database tells it
	lag        time.Duration
}

// replicaMonitor tells a lasting fault of a replica from a passing one.
type replicaMonitor struct {
	position string
	since    time.Time
	problem  string
	wasWell  bool
}

// check returns what has been wrong for replicaGrace, or "". One good sample proves nothing, because a PostgreSQL replica whose WAL is
// gone connects for a moment every five seconds.
func (m *replicaMonitor) check(r replication, now time.Time) string {
	hasAdvanced, wasWell := r.position != m.position, m.wasWell
	m.position, m.wasWell = r.position, false
	switch {
	case r.isDetached && !hasAdvanced:
		m.problem = "it gets no changes from a primary"
	case r.hasBacklog && !hasAdvanced:
		m.problem = "it applies no changes"
	case r.lag > maxReplicaLag:
		m.problem = "it is more than five minutes behind"
	default:
		m.wasWell = true
		if wasWell || hasAdvanced || r.position == "" {
			m.problem = ""
		}
	}
	if m.problem == "" || m.since.IsZero() {
		m.since = now
	}
	if now.Sub(m.since) < replicaGrace {
		return ""
	}
	return m.problem
}
