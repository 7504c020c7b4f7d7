package primaries

import (
	"context"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor/serves"
)

// witnessTimeout is short enough for a primary to notice within claimTTL that it is cut off.
const witnessTimeout = 700 * time.Millisecond

// witness is a peer that records which instances of an app claim to be the primary.
type witness struct {
	mesh.Member
	rival bool // may run an instance of the app
	voter bool
}

// listWitnesses returns the peers that are Raft voters or may run the app. Two instances that each reach a majority share a witness.
func (b *Board) listWitnesses(name string) (out []witness, voters int) {
	app := b.cluster.State().Apps.Get(name)
	if app.Service.Connect == "" && app.Placement.Total == 1 { // a single managed instance is already kept unique by its lease
		return nil, 0
	}
	servers := b.cluster.PermanentServers()
	members := b.cluster.Members()
	for _, s := range servers {
		m, known := members[cluster.ServerName(s.ID)]
		if !known { // not seen since this node started
			m = mesh.Member{Name: cluster.ServerName(s.ID), Addr: s.Addr, Status: mesh.Failed,
				Zone: app.Placement.Zone, Tags: app.Placement.Tags}
		}
		if s.Voter {
			voters++
		}
		rival := app.Placement.Allows(m.Name, m.Zone, m.Tags)
		listed := slices.ContainsFunc(out, func(w witness) bool { return w.Name == m.Name })
		if m.Name != b.cluster.Node &&
			m.Status != mesh.Left &&
			!listed &&
			(s.Voter || rival) {
			out = append(out, witness{m, rival, s.Voter})
		}
	}
	if !slices.ContainsFunc(out, func(w witness) bool { return w.rival }) {
		return nil, 0
	}
	return out, voters
}

// isCutOff reports whether the silent witnesses could agree on another primary without this server (the +1 below). In an even split, the
// half with more voters continues. With two servers both continue, or one crash would stop the other.
func isCutOff(all, silent []witness, voters int) bool {
	silentVoters := 0
	for _, w := range silent {
		if w.voter {
			silentVoters++
		}
	}
	minority := 2*len(silent) > len(all)+1 ||
		(2*len(silent) == len(all)+1 && len(all) > 1 && 2*silentVoters > voters)
	return minority && slices.ContainsFunc(silent, func(w witness) bool { return w.rival })
}

// IsIsolated reports whether gossip has lost most of an app's witnesses, including one that may run the app.
func (b *Board) IsIsolated(app string) bool {
	all, voters := b.listWitnesses(app)
	return isCutOff(all, slices.DeleteFunc(slices.Clone(all), func(w witness) bool { return w.Status == mesh.Alive }), voters)
}

type reply struct {
	from   witness
	claims []api.PrimaryClaim
	err    error
}

func (b *Board) broadcastClaim(ctx context.Context, claim api.PrimaryClaim, waitForAll bool) roundResult {
	all, voters := b.listWitnesses(claim.App)
	local, replies := b.recordClaim(claim, time.Now()), make(chan reply, len(all))
	for _, w := range all {
		b.sending.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
			defer cancel()
			claims, err := api.Ask(ctx, b.cluster.Client(w.Member), api.OpClaimPrimary, claim)
			replies <- reply{w, claims, err}
		})
	}
	out := collectReplies(replies, all, voters, waitForAll)
	out.claims = append(local, out.claims...)
	return out
}

// collectReplies returns once a majority, counting this server, has replied, so a dead server causes no delay unless waitForAll is set.
func collectReplies(replies <-chan reply, all []witness, voters int, waitForAll bool) roundResult {
	var silent []witness
	out, replied := roundResult{hasRivals: len(all) > 0}, 1
	for pending := len(all); pending > 0 && (waitForAll || 2*replied <= len(all)+1); pending-- {
		switch r := <-replies; {
		case r.err == nil:
			replied++
			out.claims = append(out.claims, r.claims...)
		case !serves.IsAbsent(r.err): // a closed port means no node runs there to route clients to a rival
			silent = append(silent, r.from)
		}
	}
	out.cutOff = isCutOff(all, silent, voters)
	out.complete = 2*replied > len(all)+1 || !slices.ContainsFunc(silent, func(w witness) bool { return w.rival })
	return out
}
