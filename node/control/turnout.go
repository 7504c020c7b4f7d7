package control

import (
	"fmt"
	"slices"
	"strings"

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
	w := api.Warning{Code: "majority_at_risk",
		What: fmt.Sprintf("if %s is lost, nothing can be changed until it is back; traffic goes on, but apps with total: 1 may stop. "+
			"A clean shutdown has the same effect", who)}
	switch {
	case all < 3:
		w.Remedy = "add a third server; a small one that takes no workers is enough: meshnode -no-workers -join ..."
	case len(t.down) > 0:
		w.Remedy = fmt.Sprintf("start %s again, or add another server; remove one that is gone for good with: meshnode force-leave",
			strings.Join(t.down, ", "))
	default:
		w.Remedy = "wait a moment: the other servers get votes as soon as they have the configuration"
	}
	return []api.Warning{w}
}
