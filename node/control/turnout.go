package control

import (
	"slices"
	"strings"

	"meshnode/node/api/findings"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/store"
)

// turnout is which servers of the configuration are up, by name.
type turnout struct {
	voting, waiting []string // up, with a vote and without
	votes           int      // of the configuration, those of servers that are down among them
	down            []string
}

func turnoutOf(servers []store.Server, members map[string]mesh.Member) turnout {
	up := make(map[string]bool)
	for _, m := range members {
		up[m.ID] = m.Status.Up()
	}
	var t turnout
	for _, s := range servers {
		if s.Voter {
			t.votes++
		}
		switch name := cluster.ServerName(s.ID); {
		case !up[s.ID]:
			t.down = append(t.down, name)
		case s.Voter:
			t.voting = append(t.voting, name)
		default:
			t.waiting = append(t.waiting, name)
		}
	}
	for _, names := range [][]string{t.voting, t.waiting, t.down} {
		slices.Sort(names)
	}
	return t
}

func (t turnout) isBareMajority() bool { return len(t.voting) == t.votes/2+1 }

// warnings say when the loss of one more server would end changes of the configuration. One that is alone knows.
func (t turnout) warnings() []api.Warning {
	all := len(t.voting) + len(t.waiting) + len(t.down)
	if all < 2 || !t.isBareMajority() {
		return nil
	}
	who := t.voting[0]
	if len(t.voting) > 1 {
		who = "one more of " + strings.Join(t.voting, ", ")
	}
	kind := findings.MajorityAtRisk
	if all < 3 {
		kind = findings.TooFewServers
	} else if len(t.down) > 0 {
		kind = findings.TooFewServersUp
	}
	return []api.Warning{kind.New(findings.About{}, who, strings.Join(t.down, ", "))}
}
