package visitors

import (
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/traffic/address"
)

const (
	// confirmTime is how long a server must be worse than another before it loses its visitors.
	confirmTime = 3 * time.Second
	// A server must be well for shortProbation after a fault, and for longProbation if it had another within faultMemory.
	shortProbation, longProbation = 10 * time.Second, time.Minute
	faultMemory                   = 10 * time.Minute
)

// facts are what a server knows of itself.
type facts struct {
	isStopping, isDrained bool
	isUnprobed            bool   // the cluster has a DNS name, and no probe comes in
	hasLostLink           bool   // and a peer confirms that
	penalty               uint16 // of its reach
	isFull                bool   // it has lately refused connections at its limit; the penalty includes that
	isOnProbation         bool
	// isCutOff: it has lost most servers without a word, and every site with them, and has no probes that could show whether they live.
	isCutOff bool
	// isIsolated: it has lost most servers without a word, and none answers its probes.
	isIsolated bool
}

// A score travels between servers, so its bits must not change. Lower is better.
const (
	scoreDrained  = 1 // or on probation
	penaltyShift  = 1
	scoreMinority = address.MinorityPenalty << penaltyShift
	scoreLostLink = 1 << 24
	scoreStopping = 1 << 25
)

func (f facts) toScore() uint32 {
	score := uint32(f.penalty) << penaltyShift
	if f.isDrained || f.isOnProbation {
		score |= scoreDrained
	}
	if f.hasLostLink {
		score |= scoreLostLink
	}
	if f.isStopping {
		score |= scoreStopping
	}
	return score
}

// compareScore returns another server's score as it counts here. Scores say nothing about apps that only one of the two knows, so that of
// a server which lags does not count, and one that is ahead and well beats any. A majority that is ahead and serves beats a minority.
func compareScore(own, other api.VisitorReport) (score uint32, counts, isAhead bool) {
	switch {
	case other.Apps == own.Apps:
		return other.Score, true, false
	case other.Index > own.Index && other.Score == 0:
		return 0, true, true
	case other.Index > own.Index && other.Score < scoreMinority && own.Score&scoreMinority != 0:
		return other.Score, true, false
	}
	return 0, false, false
}

// judge remembers since when this server has been worse than another, and its last fault.
type judge struct {
	worseSince time.Time
	wasWell    bool // or else it has just started, and has no visitors to lose

	fault     string    // the reason
	faultSeen time.Time // for the last time
	isFaulty  bool      // in the last round
	probation time.Duration
}

func (j *judge) isOnProbation(now time.Time) bool { return now.Sub(j.faultSeen) < j.probation }

// decide returns why this server should get no visitors, or "". others are the scores of the servers that it has just heard.
func (j *judge) decide(f facts, others []uint32, now time.Time) string {
	unmarked := f
	unmarked.isOnProbation = false // or probation would prolong itself
	reason := j.confirm(findReason(unmarked, others), now)
	switch {
	case isUnplanned(reason) && reason != api.VisitorsFull && j.wasWell: // probation would send all visitors to and fro
		j.recordFault(reason, now)
	case f.isIsolated: // no other server has told it so, but none names it
		j.recordFault(api.VisitorsCutOff, now)
	case f.isUnprobed && j.fault == api.VisitorsNoLink: // the outage goes on, although no peer confirms it at the moment
	default:
		j.isFaulty = false
	}
	if reason == "" && f.isOnProbation && findReason(f, others) != "" {
		return j.fault
	}
	return reason
}

func isUnplanned(reason string) bool {
	return reason != "" && reason != api.VisitorsStopping && reason != api.VisitorsDrained
}

// confirm returns "" until a reason has lasted long enough.
func (j *judge) confirm(reason string, now time.Time) string {
	switch {
	case reason == "":
		j.worseSince, j.wasWell = time.Time{}, true
	case !isUnplanned(reason) ||
		reason == api.VisitorsNoLink ||
		!j.wasWell ||
		j.isOnProbation(now):
		j.worseSince = now.Add(-confirmTime)
	case j.worseSince.IsZero():
		j.worseSince = now
	}
	if reason == "" || now.Sub(j.worseSince) < confirmTime {
		return ""
	}
	return reason
}

func (j *judge) recordFault(reason string, now time.Time) {
	switch {
	case j.isFaulty: // the same one goes on
	case now.Sub(j.faultSeen) < faultMemory:
		j.probation = longProbation
	default:
		j.probation = shortProbation
	}
	j.fault, j.faultSeen, j.isFaulty = reason, now, true
}

func findReason(f facts, others []uint32) string {
	if f.isStopping {
		return api.VisitorsStopping
	}
	if len(others) == 0 && f.isCutOff {
		return api.VisitorsCutOff
	}
	own := f.toScore()
	best := slices.Min(append([]uint32{own}, others...))
	switch {
	case best == own:
		return ""
	case f.hasLostLink && best < scoreLostLink:
		return api.VisitorsNoLink
	case f.isDrained && best&scoreDrained == 0:
		return api.VisitorsDrained
	case f.isFull:
		return api.VisitorsFull
	}
	return api.VisitorsCutOff
}

// hasLostLink reports whether the peers' probes reach each other and not self.
func hasLostLink(self string, reports []api.VisitorReport) bool {
	isHeard := slices.ContainsFunc(reports, func(r api.VisitorReport) bool { return slices.Contains(r.Heard, self) })
	return !isHeard &&
		slices.ContainsFunc(reports, func(r api.VisitorReport) bool { return len(r.Heard) > 0 && slices.Contains(r.Silent, self) })
}
