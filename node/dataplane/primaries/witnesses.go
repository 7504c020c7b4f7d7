package primaries

import (
	"context"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/supervisor/serves"
)

// answerTimeout is how long a witness may take. A primary that is cut off must notice that within claimLife.
const answerTimeout = 700 * time.Millisecond

// witness is another server that hears the claims for an app.
type witness struct {
	mesh.Member
	rival bool // it may run an instance
	voter bool
}

// witnesses are the voters, and the servers that may run the app. Two instances that reach most of them reach a common one.
func (b *Board) witnesses(name string) (out []witness, voters int) {
	app := b.cluster.State().Apps.Named(name)
	if app.Service.Connect == "" && app.Placement.Total == 1 { // its lease keeps it from running twice
		return nil, 0
	}
	servers := b.cluster.PermanentServers()
	members := b.cluster.Members()
	for _, s := range servers {
		m, known := members[cluster.ServerName(s.ID)]
		if !known { // this node has started, and has not heard of that server since
			m = mesh.Member{Name: cluster.ServerName(s.ID), Addr: s.Addr, Status: mesh.Failed,
				Zone: app.Placement.Zone, Tags: app.Placement.Tags}
		}
		if s.Voter {
			voters++
		}
		rival := app.Placement.Allows(m.Name, m.Zone, m.Tags)
		listed := slices.ContainsFunc(out, func(w witness) bool { return w.Name == m.Name })
		if m.Name != b.cluster.Node && m.Status != mesh.Left && !listed && (s.Voter || rival) {
			out = append(out, witness{m, rival, s.Voter})
		}
	}
	if !slices.ContainsFunc(out, func(w witness) bool { return w.rival }) {
		return nil, 0
	}
	return out, voters
}

// isCutOff reports whether the silent witnesses could agree on another primary without this server.
// Of two equal halves, the one with most voters goes on. With two servers both do, or the death of one would stop the other.
func isCutOff(all, silent []witness, voters int) bool {
	silentVoters := 0
	for _, w := range silent {
		if w.voter {
			silentVoters++
		}
	}
	minority := 2*len(silent) > len(all)+1 || 2*len(silent) == len(all)+1 && len(all) > 1 && 2*silentVoters > voters
	return minority && slices.ContainsFunc(silent, func(w witness) bool { return w.rival })
}

// IsIsolated reports whether gossip has lost most witnesses of an app, and among them one that may run it.
func (b *Board) IsIsolated(app string) bool {
	all, voters := b.witnesses(app)
	return isCutOff(all, slices.DeleteFunc(slices.Clone(all), func(w witness) bool { return w.Status == mesh.Alive }), voters)
}

type reply struct {
	from   witness
	claims []api.PrimaryClaim
	err    error
}

// announce tells all witnesses of a claim.
func (b *Board) announce(ctx context.Context, claim api.PrimaryClaim, hearAll bool) round {
	all, voters := b.witnesses(claim.App)
	own, replies := b.post(claim, time.Now()), make(chan reply, len(all))
	for _, w := range all {
		b.sending.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, answerTimeout)
			defer cancel()
			claims, err := api.Ask(ctx, b.cluster.Client(w.Member), api.OpClaimPrimary, claim)
			replies <- reply{w, claims, err}
		})
	}
	out := collectReplies(replies, all, voters, hearAll)
	out.claims = append(own, out.claims...)
	return out
}

// collectReplies returns when most witnesses have answered, so that a dead server delays nothing. With hearAll it waits for each.
func collectReplies(replies <-chan reply, all []witness, voters int, hearAll bool) round {
	var silent []witness
	out, answered := round{rivals: len(all) > 0}, 1
	for pending := len(all); pending > 0 && (hearAll || 2*answered <= len(all)+1); pending-- {
		switch r := <-replies; {
		case r.err == nil:
			answered++
			out.claims = append(out.claims, r.claims...)
		case !serves.IsAbsent(r.err): // a server whose port is closed runs no node, so it leads no client to an instance
			silent = append(silent, r.from)
		}
	}
	out.cutOff = isCutOff(all, silent, voters)
	out.complete = 2*answered > len(all)+1 || !slices.ContainsFunc(silent, func(w witness) bool { return w.rival })
	return out
}
