package control

import (
	"slices"
	"strings"

	"meshnode/node/portable/api/findings"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store"
)

type voterHealth struct {
	voters, nonVoters []string // live servers only
	totalVoters       int      // including voters that are down
	down              []string
}

func newVoterHealth(servers []store.Server, members map[string]mesh.Member) voterHealth {
	up := make(map[string]bool)
	for _, m := range members {
		up[m.ID] = m.Status.Up()
	}
	var h voterHealth
	for _, s := range servers {
		if s.Voter {
			h.totalVoters++
		}
		switch name := cluster.ServerName(s.ID); {
		case !up[s.ID]:
			h.down = append(h.down, name)
		case s.Voter:
			h.voters = append(h.voters, name)
		default:
			h.nonVoters = append(h.nonVoters, name)
		}
	}
	for _, names := range [][]string{h.voters, h.nonVoters, h.down} {
		slices.Sort(names)
	}
	return h
}

func (h voterHealth) isBareMajority() bool { return len(h.voters) == h.totalVoters/2+1 }

// quorumWarnings warns if losing one more server would cost the quorum. A single-server cluster gets no warning.
func (h voterHealth) quorumWarnings() []api.Warning {
	total := len(h.voters) + len(h.nonVoters) + len(h.down)
	if total < 2 || !h.isBareMajority() {
		return nil
	}
	critical := h.voters[0]
	if len(h.voters) > 1 {
		critical = "one more of " + strings.Join(h.voters, ", ")
	}
	kind := findings.MajorityAtRisk
	if total < 3 {
		kind = findings.TooFewServers
	} else if len(h.down) > 0 {
		kind = findings.TooFewServersUp
	}
	return []api.Warning{kind.New(findings.About{}, critical, strings.Join(h.down, ", "))}
}
