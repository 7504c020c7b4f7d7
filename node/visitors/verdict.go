package visitors

import (
	"slices"
	"time"

	"meshnode/node/api"
)

// confirmTime is how long a server must be worse than another before it loses its visitors.
const confirmTime = 3 * time.Second

// facts are what a server knows of itself.
type facts struct {
	isStopping, isDrained bool
	hasLostLink           bool
	penalty               uint16 // of its reach
	// isCutOff: it has lost most servers without a word, and an app with them, and has no probes that could show whether they live.
	isCutOff bool
}

// A score travels between servers, so its bits must not change. Lower is better.
const (
	scoreDrained  = 1
	penaltyShift  = 1
	scoreLostLink = 1 << 24
	scoreStopping = 1 << 25
)

func (f facts) toScore() uint32 {
	score := uint32(f.penalty) << penaltyShift
	if f.isDrained {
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
// a server which lags does not count, and one that is ahead and well beats any.
func compareScore(own, other api.VisitorReport) (score uint32, counts, isAhead bool) {
	switch {
	case other.Apps == own.Apps:
		return other.Score, true, false
	case other.Index > own.Index && other.Score == 0:
		return 0, true, true
	}
	return 0, false, false
}

// judge remembers since when this server has been worse than another.
type judge struct {
	worseSince time.Time
	wasWell    bool // or else it has just started, and has no visitors to lose
}

// decide returns why this server should get no visitors, or "". others are the scores of the servers that it has just heard.
func (j *judge) decide(f facts, others []uint32, now time.Time) string {
	reason := findReason(f, others)
	switch {
	case reason == "":
		j.worseSince, j.wasWell = time.Time{}, true
	case reason == api.VisitorsStopping || reason == api.VisitorsDrained || !j.wasWell:
		j.worseSince = now.Add(-confirmTime)
	case j.worseSince.IsZero():
		j.worseSince = now
	}
	if reason == "" || now.Sub(j.worseSince) < confirmTime {
		return ""
	}
	return reason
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
	}
	return api.VisitorsCutOff
}

// hasLostLink reports whether the peers' probes reach each other and not self.
func hasLostLink(self string, reports []api.VisitorReport) bool {
	isHeard := slices.ContainsFunc(reports, func(r api.VisitorReport) bool { return slices.Contains(r.Heard, self) })
	return !isHeard &&
		slices.ContainsFunc(reports, func(r api.VisitorReport) bool { return len(r.Heard) > 0 && slices.Contains(r.Silent, self) })
}
