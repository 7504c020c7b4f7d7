package balancer

import "strings"

// Trial is a release that runs on some nodes only, and is given a share of the connections, however many workers it has. The zero value: there is none.
type Trial struct {
	// Share of the connections that come in at this node, in percent; 0 = whatever its workers get.
	Share int
	// Here: this node runs it.
	Here bool
	// Nodes are the names of those that run it, each between two blanks.
	Nodes string
}

// Side says which release a connection is for, while one is on trial.
type Side uint8

// The sides.
const (
	AnySide Side = iota
	StableSide
	TrialSide
)

// decide decides whether a connection is for the release. One from a peer was decided about there.
func (v *view) decide() {
	switch {
	case v.set.Trial == Trial{} || v.info.LocalOnly:
	case v.info.Side != AnySide || v.set.Trial.Share == 0:
		v.meant = v.info.Side
	case v.unit()*100 < float64(v.set.Trial.Share):
		v.meant = TrialSide
	default:
		v.meant = StableSide
	}
}

// elsewhere is the rank of a node, nil = this one, that runs another release than the one that the connection is for: it has it where nobody else can.
func (v *view) elsewhere(p *peerApp) rank {
	if v.meant == AnySide {
		return 0
	}
	runs := v.set.Trial.Here
	if p != nil {
		runs = strings.Contains(v.set.Trial.Nodes, " "+p.name+" ")
	}
	if runs != (v.meant == TrialSide) || p != nil && !p.heard {
		return rankOther
	}
	return 0
}
