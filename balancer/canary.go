package balancer

import "strings"

// Canary is a release that runs on some nodes and gets a share of connections regardless of worker count. The zero value means none.
type Canary struct {
	// Share is the canary's percentage of the connections arriving at this node. If 0, normal balancing decides.
	Share int
	// Here is set if this node runs the canary.
	Here bool
	// Nodes lists the nodes that run the canary, with a space before and after each name.
	Nodes string
}

// Side selects the stable or the canary release for a connection.
type Side uint8

// The sides.
const (
	AnySide Side = iota
	StableSide
	CanarySide
)

// chooseSide sets v.meant, the release that should serve the connection, using v.unit, a random number in (0,1). For a forwarded connection
// (LocalOnly) the sender has already chosen.
func (v *view) chooseSide() {
	switch {
	case v.set.Canary == Canary{} || v.info.LocalOnly:
	case v.info.Side != AnySide || v.set.Canary.Share == 0:
		v.meant = v.info.Side
	case v.unit()*100 < float64(v.set.Canary.Share):
		v.meant = CanarySide
	default:
		v.meant = StableSide
	}
}

// releaseRank demotes a node (nil for this one) to rankOther, a last resort, if it runs the wrong release or its link is down (!p.heard).
func (v *view) releaseRank(p *peerApp) rank {
	if v.meant == AnySide {
		return 0
	}
	runsCanary := v.set.Canary.Here
	if p != nil {
		runsCanary = strings.Contains(v.set.Canary.Nodes, " "+p.name+" ")
	}
	if runsCanary != (v.meant == CanarySide) || (p != nil && !p.heard) {
		return rankOther
	}
	return 0
}
