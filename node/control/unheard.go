package control

import (
	"context"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/store"
)

// unheardAfter is how long a node that has started looks for the other servers before it calls them failed.
const unheardAfter = 10 * time.Second

// listUnheard returns the servers of the configuration that gossip does not know: they were down when the others started, or for a day.
func (c *overview) listUnheard() []store.Server {
	members := c.cluster.Members()
	return slices.DeleteFunc(c.cluster.PermanentServers(), func(s store.Server) bool {
		_, known := members[cluster.ServerName(s.ID)]
		return known || s.ID == c.cluster.ID
	})
}

func (c *overview) unheardWarnings(quorum bool) (out []api.Warning) {
	if time.Since(c.o.Joiner.Started) < unheardAfter {
		return nil
	}
	for _, s := range c.listUnheard() {
		m := api.MemberStatus{Node: cluster.ServerName(s.ID), Addr: s.Addr, Status: string(mesh.Failed)}
		w, _ := memberWarning(m, false, quorum, c.cluster.GaveUp(s.ID))
		out = append(out, w)
	}
	return out
}

// forgetUnheard has the leader remove a server. Gossip cannot spread the leave of one that it does not know.
func (c *overview) forgetUnheard(ctx context.Context, s store.Server) error {
	select {
	case <-time.After(time.Until(c.o.Joiner.Started.Add(unheardAfter))): // it may be starting too
	case <-ctx.Done():
		return ctx.Err()
	}
	return c.cluster.Led(ctx, func() error {
		leader, known := c.cluster.ByID(c.cluster.Store.Status().LeaderID)
		switch {
		case !known:
			return store.ErrNoLeader
		case leader.ID == c.cluster.ID:
			_, err := c.forgetServer(ctx, api.Request{}, api.ForgetRequest{ID: s.ID})
			return err
		}
		_, err := api.Ask(ctx, c.cluster.Client(leader), api.OpForget, api.ForgetRequest{ID: s.ID})
		if err == nil { // the command's next question must not find it here
			_ = c.cluster.CatchUp(ctx)
		}
		return err
	})
}

// forgetServer is the leader's part.
func (c *overview) forgetServer(ctx context.Context, _ api.Request, in api.ForgetRequest) (api.None, error) {
	name := cluster.ServerName(in.ID)
	others := turnoutOf(slices.DeleteFunc(slices.Clone(c.cluster.Store.Servers()), func(s store.Server) bool { return s.ID == in.ID }),
		c.cluster.Members())
	switch {
	case c.cluster.Store.Status().LeaderID != c.cluster.ID:
		return api.None{}, api.Errorf(api.CodeNotLeader, "", "this server does not lead")
	case c.cluster.Members()[name].Status.Up():
		return api.None{}, api.Errorf(api.CodeConflict, "run `meshnode leave` there, or stop it first", "%s is up", name)
	case 2*len(others.voting) <= others.votes:
		return api.None{}, api.Errorf(api.CodeConflict, "start the other servers first", "without %s, too few voters are up", name)
	}
	return api.None{}, c.cluster.Store.RemoveServer(ctx, in.ID)
}
