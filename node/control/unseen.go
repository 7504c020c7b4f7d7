package control

import (
	"context"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store"
)

// discoveryGracePeriod is how long a node waits after startup before it reports unseen servers as failed.
const discoveryGracePeriod = 10 * time.Second

// listUnseenServers returns the Raft servers unknown to gossip: they were down when the others started, or have been down for a day.
func (c *overview) listUnseenServers() []store.Server {
	members := c.cluster.Members()
	return slices.DeleteFunc(c.cluster.PermanentServers(), func(s store.Server) bool {
		_, known := members[cluster.ServerName(s.ID)]
		return known || s.ID == c.cluster.ID
	})
}

// unseenServerWarnings reports unseen servers as failed. A server is given up if "meshnode recover" has removed it.
func (c *overview) unseenServerWarnings(quorum bool) (out []api.Warning) {
	if time.Since(c.started) < discoveryGracePeriod {
		return nil
	}
	for _, s := range c.listUnseenServers() {
		m := api.MemberStatus{Node: cluster.ServerName(s.ID), Addr: s.Addr, Status: string(mesh.Failed)}
		w, _ := memberWarning(m, false, quorum, c.cluster.IsGivenUp(s.ID))
		out = append(out, w)
	}
	return out
}

// removeUnseenServer asks the leader to remove s, because gossip cannot announce the departure of an unknown member.
func (c *overview) removeUnseenServer(ctx context.Context, s store.Server) error {
	select {
	case <-time.After(time.Until(c.started.Add(discoveryGracePeriod))): // s may still be starting
	case <-ctx.Done():
		return ctx.Err()
	}
	return c.cluster.WithLeader(ctx, func() error {
		leader, known := c.cluster.MemberByID(c.cluster.Store.Status().LeaderID)
		switch {
		case !known:
			return store.ErrNoLeader
		case leader.ID == c.cluster.ID:
			_, err := c.handleRemoveServer(ctx, api.Request{}, api.ForgetRequest{ID: s.ID})
			return err
		}
		_, err := api.Ask(ctx, c.cluster.Client(leader), api.OpForget, api.ForgetRequest{ID: s.ID})
		if err == nil { // the client's next request to this node must see the removal
			_ = c.cluster.CatchUp(ctx)
		}
		return err
	})
}

func (c *overview) handleRemoveServer(ctx context.Context, _ api.Request, in api.ForgetRequest) (api.None, error) {
	name := cluster.ServerName(in.ID)
	others := newVoterHealth(slices.DeleteFunc(slices.Clone(c.cluster.Store.Servers()), func(s store.Server) bool { return s.ID == in.ID }),
		c.cluster.Members())
	switch {
	case c.cluster.Store.Status().LeaderID != c.cluster.ID:
		return api.None{}, api.Errorf(api.CodeNotLeader, "", "this server does not lead")
	case c.cluster.Members()[name].Status.Up():
		return api.None{}, api.Errorf(api.CodeConflict, "run `meshnode leave` there, or stop it first", "%s is up", name)
	case 2*len(others.voters) <= others.totalVoters:
		return api.None{}, api.Errorf(api.CodeConflict, "start the other servers first", "without %s, too few voters are up", name)
	}
	return api.None{}, c.cluster.Store.RemoveServer(ctx, in.ID)
}
